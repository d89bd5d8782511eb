"""Judges recordings of spoken digits: python spoken_digits.py DATA FOLDER... Needs torch, transformers and scipy.

DATA has train/DIGIT/*.wav and test/DIGIT/*.wav, at 8 kHz. A FOLDER has DIGIT/*.wav, or is what `coordinator sample` wrote without --class.
All is computed from the WAV files, without Lockstep's code:

- understood: the share for which whisper-tiny finds the right digit the likeliest of the ten, with its standard error (model-labelled);
- variety: the mean distance of log-mel spectrograms within a digit, divided by that of DATA/test;
- distance: the median distance to the nearest training recording, divided by that of DATA/test. Copies have 0.
"""
import sys
from pathlib import Path

import numpy as np
import torch
from scipy.io import wavfile
from scipy.signal import resample_poly
from transformers import WhisperForConditionalGeneration, WhisperProcessor
from transformers.audio_utils import mel_filter_bank

WORDS = 'zero one two three four five six seven eight nine'.split()
# Whisper hears 3 s in place of 30, which is ten times as fast.
POSITIONS = 150
LENGTH = 6400


def read(folder):
    """The recordings from 50 ms before their onset, with a peak of 1, and their digits."""
    paths = sorted(Path(folder).glob('[0-9]/*.wav'))
    digits = [int(path.parent.name) for path in paths]
    if not paths:
        paths = sorted(Path(folder).glob('[0-9]*.wav'))
        digits = [index // 8 % 10 for index in range(len(paths))]
    waves = np.zeros((len(paths), LENGTH), 'float32')
    for wave, path in zip(waves, paths):
        samples = wavfile.read(path)[1].astype('float32')
        samples -= samples.mean()
        samples /= abs(samples).max()
        kept = np.pad(samples, (400, 0))[np.argmax(abs(samples) > 0.05):][:LENGTH]
        wave[:len(kept)] = kept
    return waves, np.array(digits)


def spectrograms(waves):
    """64 mel bands of 64 frames over 64 dB, as rows."""
    power = torch.stft(torch.from_numpy(waves), 256, 100, window=torch.hann_window(256), return_complex=True).abs()[..., :64] ** 2
    filters = torch.from_numpy(mel_filter_bank(129, 64, 0, 4000, 8000)).float()
    decibels = 10 * torch.log10((filters / filters.sum(0)).T @ power + 1e-12).flatten(1)
    return (decibels - decibels.amax(1, keepdim=True)).clamp(min=-64)


class Listener:
    def __init__(self):
        self.processor = WhisperProcessor.from_pretrained('openai/whisper-tiny')
        self.whisper = WhisperForConditionalGeneration.from_pretrained('openai/whisper-tiny').eval()
        encoder, tokenizer = self.whisper.model.encoder, self.processor.tokenizer
        encoder.config.max_source_positions = POSITIONS
        encoder.embed_positions = torch.nn.Embedding.from_pretrained(encoder.embed_positions.weight[:POSITIONS])
        self.prompt = tokenizer.convert_tokens_to_ids(['<|startoftranscript|>', '<|en|>', '<|transcribe|>', '<|notimestamps|>'])
        spellings = [[tokenizer.encode(f' {form}', add_special_tokens=False) for form in (word, word.title(), digit)] for digit, word in enumerate(WORDS)]
        self.tokens = [[ids[0] for ids in forms if len(ids) == 1] for forms in spellings]

    @torch.no_grad()
    def digits_of(self, waves):
        audio = [np.pad(0.5 * resample_poly(wave, 2, 1), (3200, 0)) for wave in waves]
        features = self.processor.feature_extractor(audio, sampling_rate=16000, max_length=320 * POSITIONS, return_tensors='pt').input_features
        logits = self.whisper(features, decoder_input_ids=torch.tensor([self.prompt] * len(waves)), use_cache=False).logits[:, -1]
        return torch.stack([logits[:, ids].logsumexp(1) for ids in self.tokens], 1).argmax(1).numpy()


def main(data, folders):
    listener, training = Listener(), spectrograms(read(f'{data}/train')[0])

    def spread_and_distance(waves, digits):
        rows = spectrograms(waves)
        spread = np.mean([torch.pdist(rows[digits == digit]).mean() for digit in range(10)])
        return np.array([spread, torch.cdist(rows, training).amin(1).median()])

    held_out = spread_and_distance(*read(f'{data}/test'))
    for folder in folders:
        waves, digits = read(folder)
        heard = np.concatenate([listener.digits_of(waves[first:first + 16]) for first in range(0, len(waves), 16)])
        share = np.mean(heard == digits)
        error = np.sqrt(share * (1 - share) / len(waves))
        variety, distance = spread_and_distance(waves, digits) / held_out
        print(f'{folder}: {len(waves)} recordings, understood {100 * share:.1f} +- {100 * error:.1f} %, variety {variety:.2f}, distance {distance:.2f}', flush=True)


if __name__ == '__main__':
    main(sys.argv[1], sys.argv[2:])
