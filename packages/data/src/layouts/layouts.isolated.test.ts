/**
 * Published data sets and the folders of other trainers, with the names and files that they have,
 * and a few samples each. Each layout is tried with images, sound, music and video.
 */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { PNG } from 'pngjs';
import { createIdStream } from '@lockstep/shared';
import { createListings } from '../common/listings.ts';
import type { Decision } from '../common/understanding.ts';
import { findFiles } from '../loading/find-files.ts';
import { inferFilesAt } from '../loading/infer-spec.ts';
import { storedBy, testedKinds } from '../loading/testing.ts';
import { loadDataset, type PlanRequest } from '../plan-data.ts';
import { npy, refused, said, samplesOf, valuesOf, warnings, writeFiles } from '../testing.ts';
import type { SampleSet } from './sample-set.ts';

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'lockstep-layouts-'));
});
afterEach(() => rm(directory, { recursive: true, force: true }));

const png = PNG.sync.write(new PNG({ width: 1, height: 1 }));
const open = (request: Partial<PlanRequest> = {}) =>
  loadDataset({ path: directory, split: 'train', ...request });
const json = (value: unknown): string => JSON.stringify(value);

/** Writes images, each a byte longer than the last, and other files. */
function write(
  images: readonly string[],
  files: Readonly<Record<string, string | Uint8Array>> = {},
): Promise<void> {
  const named = images.map((name, index) => [name, Buffer.concat([png, Buffer.alloc(index)])]);
  return writeFiles(directory, { ...Object.fromEntries(named), ...files });
}

interface Case {
  /** The samples as they must be read. Their files are written. */
  readonly train: readonly string[];
  readonly test?: readonly string[];
  /** Samples that must not be read. */
  readonly others?: readonly string[];
  readonly files?: Readonly<Record<string, string>>;
  readonly options?: Partial<PlanRequest>;
  readonly warns?: RegExp;
  /** What only some kinds have. Music has no classes unless `--labels` asks for them. */
  readonly needs?: 'images' | 'masks' | 'classes';
}

const mediaWith: Readonly<Record<NonNullable<Case['needs']> | 'nothing', readonly string[]>> = {
  nothing: ['sound', 'music', 'video'],
  classes: ['sound', 'video'],
  masks: ['video'],
  images: [],
};

const cases: Readonly<Record<string, Case>> = {
  ImageNet: {
    needs: 'classes',
    train: [
      'ILSVRC/Data/CLS-LOC/train/n01/n01_1.JPEG: n01',
      'ILSVRC/Data/CLS-LOC/train/n02/n02_1.JPEG: n02',
    ],
    test: ['ILSVRC/Data/CLS-LOC/val/ILSVRC2012_val_1.JPEG: n02'],
    others: ['ILSVRC/Data/CLS-LOC/test/ILSVRC2012_test_1.JPEG'],
    files: {
      'LOC_val_solution.csv': 'ImageId,PredictionString\nILSVRC2012_val_1,n02 85 1 499 272\n',
    },
  },
  'Tiny ImageNet': {
    needs: 'classes',
    train: ['train/n01/images/n01_0.JPEG: n01', 'train/n02/images/n02_0.JPEG: n02'],
    test: ['val/images/val_0.JPEG: n02'],
    others: ['test/images/test_0.JPEG'],
    files: {
      'val/val_annotations.txt': 'val_0.JPEG\tn02\t0\t32\t44\t62\n',
      'train/n01/n01_boxes.txt': 'n01_0.JPEG\t0\t10\t63\t58\n',
    },
    warns: /Not used, .*n01_boxes\.txt/,
  },
  COCO: {
    needs: 'images',
    train: ['train2017/01.jpg: a cat', 'train2017/02.jpg: a dog'],
    test: ['val2017/03.jpg: a dog'],
    others: ['test2017/04.jpg'],
    files: {
      'annotations/captions_train2017.json': json({
        images: [1, 2].map((id) => ({ id, file_name: `0${id}.jpg` })),
        annotations: [2, 1].map((id) => ({
          id: 3 - id,
          image_id: id,
          caption: id === 1 ? 'A cat.' : 'A dog.',
        })),
      }),
      'annotations/captions_val2017.json': json({
        images: [{ id: 3, file_name: '03.jpg' }],
        annotations: [{ image_id: 3, caption: 'a dog' }],
      }),
    },
  },
  'Flickr8k, as first published': {
    needs: 'images',
    train: ['Flicker8k_Dataset/1_a.jpg: a cat asleep', 'Flicker8k_Dataset/2_b.jpg: a dog at play'],
    test: ['Flicker8k_Dataset/3_c.jpg: a cat at play'],
    files: {
      'Flickr8k.token.txt':
        '1_a.jpg#0\tA cat , asleep .\n1_a.jpg#1\tA cat at rest\n2_b.jpg#0\tA dog at play\n3_c.jpg#0\tA cat at play\n',
      'Flickr_8k.trainImages.txt': '1_a.jpg\n2_b.jpg\n',
      'Flickr_8k.testImages.txt': '3_c.jpg\n',
    },
  },
  "Karpathy's splits": {
    needs: 'images',
    train: ['images/1.jpg: a cat'],
    test: ['images/2.jpg: cat'],
    files: {
      'dataset.json': json({
        images: [
          { filename: '1.jpg', imgid: 2, split: 'train', sentences: [{ raw: 'a cat' }] },
          { filename: '2.jpg', imgid: 1, split: 'test', sentences: [{ raw: 'cat' }] },
        ],
      }),
    },
  },
  'Food-101': {
    train: ['food-101/images/pie/1.jpg: pie', 'food-101/images/soup/2.jpg: soup'],
    test: ['food-101/images/soup/1.jpg: soup'],
    files: {
      'food-101/meta/train.txt': 'pie/1\nsoup/2\n',
      'food-101/meta/test.txt': 'soup/1\n',
      'food-101/meta/classes.txt': 'pie\nsoup\n',
    },
  },
  'Oxford-IIIT Pet': {
    needs: 'masks',
    train: [
      'images/Bengal_1.jpg: Bengal',
      'images/Bengal_2.jpg: Bengal',
      'images/great_dane_1.jpg: great dane',
      'images/great_dane_2.jpg: great dane',
    ],
    test: ['images/Bengal_3.jpg: Bengal'],
    others: ['annotations/trimaps/Bengal_1.png', 'annotations/trimaps/Bengal_2.png'],
    files: {
      'annotations/trainval.txt':
        'Bengal_1 1 1 1\nBengal_2 1 1 1\ngreat_dane_1 2 2 1\ngreat_dane_2 2 2 1\n',
      'annotations/test.txt': 'Bengal_3 1 1 1\n',
    },
  },
  CelebA: {
    train: ['faces/faces/1.jpg: -1', 'faces/faces/2.jpg: 1'],
    test: ['faces/faces/3.jpg: 1'],
    files: {
      'list_attr.csv': 'image_id,Bald,Smiling\n1.jpg,1,-1\n2.jpg,1,1\n3.jpg,-1,1\n',
      'list_eval_partition.csv': 'image_id,partition\n1.jpg,0\n2.jpg,0\n3.jpg,2\n',
    },
    options: { labels: 'Smiling' },
  },
  'Dogs vs. Cats': {
    needs: 'classes',
    train: [
      'train/cat.0.jpg: cat',
      'train/cat.1.jpg: cat',
      'train/dog.0.jpg: dog',
      'train/dog.1.jpg: dog',
    ],
    others: ['test1/1.jpg'],
    files: { 'sampleSubmission.csv': 'id,label\n1,0\n' },
  },
  'Intel scenes': {
    train: ['seg_train/seg_train/sea/1.jpg: sea', 'seg_train/seg_train/street/2.jpg: street'],
    test: ['seg_test/seg_test/street/3.jpg: street'],
    others: ['seg_pred/seg_pred/4.jpg'],
  },
  HAM10000: {
    train: [
      'images_part_1/ISIC_1.jpg: nv',
      'images_part_1/ISIC_2.jpg: mel',
      'images_part_2/ISIC_3.jpg: nv',
    ],
    files: {
      'HAM_metadata.csv':
        'lesion_id,image_id,dx,age\nH1,ISIC_1,nv,80\nH1,ISIC_2,mel,5\nH2,ISIC_3,nv,7\n',
    },
  },
  'a contest whose splits number their images alike': {
    needs: 'classes',
    train: ['train/1.png: frog', 'train/2.png: ship'],
    others: ['test/1.png', 'test/2.png'],
    files: { 'trainLabels.csv': 'id,label\n1,frog\n2,ship\n' },
  },
  'numbers as classes, in the order of their size': {
    train: ['train_images/1.jpg: 10', 'train_images/2.jpg: 2', 'train_images/3.jpg: 1'],
    files: { 'train.csv': 'label,image_id\n10,1\n2,2\n1,3\n' },
  },
  GTSRB: {
    train: ['Train/0/0_1.png: 0', 'Train/1/1_1.png: 1'],
    test: ['Test/00000.png: 1'],
    others: ['Meta/0.png'],
    files: { 'Test.csv': 'Width,ClassId,Path\n0,1,Test/00000.png\n' },
  },
  'GTSRB, as first published': {
    needs: 'images',
    train: [
      'Final_Training/Images/00000/0_1.png: 00000',
      'Final_Training/Images/00007/7_1.png: 00007',
    ],
    test: ['Final_Test/Images/00000.png: 00007'],
    files: { 'GT-final_test.csv': 'Filename;Width;ClassId\n00000.ppm;53;7\n' },
  },
  'CelebA, as first published': {
    train: ['faces/1.jpg: -1', 'faces/2.jpg: 1'],
    test: ['faces/3.jpg: 1'],
    files: {
      'list_attr_celeba.txt': '3\nBald Smiling \n1.jpg  1 -1\n2.jpg  1  1\n3.jpg -1  1\n',
      'list_eval_partition.txt': '1.jpg 0\n2.jpg 0\n3.jpg 2\n',
    },
    options: { labels: 'Smiling' },
  },
  'CUB, whose lists number the images': {
    needs: 'images',
    train: ['images/001.Gull/a.jpg: 001.Gull: white', 'images/002.Tern/c.jpg: 002.Tern: grey'],
    test: ['images/001.Gull/b.jpg: 001.Gull: grey'],
    files: {
      'images.txt': '1 001.Gull/a.jpg\n2 001.Gull/b.jpg\n3 002.Tern/c.jpg\n',
      'train_test_split.txt': '1 1\n2 0\n3 1\n',
      'classes.txt': '1 001.Gull\n2 002.Tern\n',
      'text/001.Gull/a.txt': 'white\nsmall\nwet\n',
      'text/001.Gull/b.txt': 'grey\nsmall\nwet\n',
      'text/002.Tern/c.txt': 'grey\nsmall\nwet\n',
    },
    warns: /^Not used, although this file lists samples: images\.txt\./,
  },
  'FGVC-Aircraft': {
    train: ['images/0056978.jpg: A300', 'images/1025794.jpg: Boeing 717'],
    test: ['images/1340192.jpg: A300'],
    files: {
      'images_train.txt': '1025794\n0056978\n',
      'images_test.txt': '1340192\n',
      'images_family_train.txt': '1025794 Boeing 717\n0056978 A300\n',
      'images_family_test.txt': '1340192 A300\n',
      'images_manufacturer_train.txt': '1025794 Boeing\n0056978 Airbus\n',
    },
    options: { labels: 'images_family_train.txt' },
    warns: /^Not used, although this file lists samples: images_manufacturer_train/,
  },
  Places365: {
    train: [
      'data/a/abbey/1.jpg: 0',
      'data/a/abbey/2.jpg: 0',
      'data/b/bakery/shop/1.jpg: 1',
      'data/b/bakery/shop/2.jpg: 1',
    ],
    test: ['val_256/val_1.jpg: 1'],
    files: {
      'places_train.txt':
        '/a/abbey/1.jpg 0\n/a/abbey/2.jpg 0\n/b/bakery/shop/1.jpg 1\n/b/bakery/shop/2.jpg 1\n',
      'places_val.txt': 'val_1.jpg 1\n',
    },
  },
  'ChestX-ray14, whose folders are parts of a download': {
    train: ['images_001/images/1.png', 'images_002/images/2.png'],
    test: ['images_002/images/3.png'],
    files: { 'train_val_list.txt': '1.png\n2.png\n', 'test_list.txt': '3.png\n' },
  },
  FFHQ: { train: ['00000/00000.png', '00000/00999.png', '01000/01000.png'] },
  CycleGAN: {
    train: ['trainA/1.jpg: A', 'trainB/2.jpg: B'],
    test: ['testA/3.jpg: A', 'testB/4.jpg: B'],
  },
  'one-hot labels': {
    needs: 'classes',
    train: ['images/Train_0.jpg: rust', 'images/Train_1.jpg: healthy'],
    others: ['images/Test_0.jpg'],
    files: {
      'train.csv': 'image_id,healthy,rust\nTrain_0,0,1\nTrain_1,1.0,0.0\n',
      'test.csv': 'image_id\nTest_0\n',
    },
  },
  'several labels in a table that gives the splits': {
    train: ['1.jpg', '2.jpg'],
    test: ['3.jpg'],
    files: {
      'train.csv': 'image,haze,water\n1.jpg,1,1\n2.jpg,1,0\n',
      'test.csv': 'image\n3.jpg\n',
    },
    warns: /Not used, .*train\.csv \(haze, water\)/,
  },
  'Oxford Flowers': {
    train: ['1.jpg'],
    files: { 'imagelabels.mat': 'MATLAB' },
    warns: /not read: imagelabels\.mat/,
  },
  TextCaps: {
    needs: 'images',
    train: ['train_images/a1.jpg: a sign'],
    test: ['train_images/b2.jpg: sign'],
    files: {
      'TextCaps_train.json': json({
        data: [{ image_id: 'a1', caption_id: 7, caption_str: 'a sign' }],
      }),
      'TextCaps_val.json': json({ data: [{ image_id: 'b2', caption_id: 8, caption_str: 'sign' }] }),
    },
  },
  LLaVA: {
    needs: 'images',
    train: ['00453/004530001.jpg: a red cat', '00454/004540002.jpg: a red dog'],
    files: {
      'chat.json': json(
        [
          ['00453/004530001.jpg', 'a red cat'],
          ['00454/004540002.jpg', 'a red dog'],
        ].map(([image, value]) => ({
          image,
          conversations: [
            { from: 'human', value: 'Describe it.' },
            { from: 'gpt', value },
          ],
        })),
      ),
    },
  },
  'scores, which are no classes': {
    train: ['train/1.jpg', 'train/2.jpg'],
    files: { 'train.csv': 'id,target\n1,0.31\n2,0.52\n' },
    warns: /Not used, .*train\.csv \(target\)/,
  },
  'Pascal VOC': {
    needs: 'masks',
    train: ['JPEGImages/1.jpg', 'JPEGImages/2.jpg'],
    others: ['SegmentationClass/1.png', 'SegmentationObject/1.png'],
  },
  YOLO: {
    needs: 'images',
    train: ['images/train/1.jpg'],
    test: ['images/val/2.jpg'],
    files: { 'labels/train/1.txt': '0 0.5 0.5 0.2 0.2\n' },
    warns: /Not used, .*labels\/\*\.txt/,
  },
  'classes that sound like masks and splits': {
    train: [
      'bullet_train/1.png: bullet_train',
      'no_mask/1.png: no_mask',
      'test_tube/1.png: test_tube',
      'with_mask/1.png: with_mask',
      'zoo/1.png: zoo',
    ],
  },
  'classes that sound like further channels': {
    train: [
      'alpha/1.png: alpha',
      'beta/1.png: beta',
      'masks/1.png: masks',
      'thumbs/1.png: thumbs',
      'zeta/1.png: zeta',
    ],
  },
  'masks beside photos': { needs: 'masks', train: ['input/1.jpg: input'], others: ['masks/1.png'] },
  kohya: {
    needs: 'images',
    train: ['img/10_sks dog/1.png: sks dog', 'img/10_sks dog/2.png: a dog'],
    files: {
      'img/10_sks dog/1.txt': 'sks dog',
      'img/10_sks dog/2.txt': 'a dog',
      'img/10_sks dog/1.npz': 'latents',
    },
  },
  "kohya's metadata": {
    needs: 'images',
    train: ['1.png: a cat', '2.png: a dog'],
    files: { 'meta_cap.json': json({ 1: { caption: 'a cat' }, 2: { caption: 'a dog' } }) },
  },
  OneTrainer: {
    needs: 'images',
    train: ['1.jpg: a cat'],
    others: ['1-masklabel.png'],
    files: { '1.txt': 'a cat' },
  },
  ControlNet: {
    needs: 'images',
    train: ['target/0.png: red circle', 'target/1.png: blue circle'],
    others: ['source/0.png', 'source/1.png'],
    files: {
      'prompt.json': ['red', 'blue']
        .map((word, id) =>
          json({
            source: `source/${id}.png`,
            target: `target/${id}.png`,
            prompt: `${word} circle`,
          }),
        )
        .join('\n'),
    },
  },
  StyleGAN: {
    train: ['00000/img0.png: 6', '00000/img1.png: 9', '00001/img2.png: 6'],
    files: {
      'dataset.json': '{"labels":[["00000/img0.png",6],["00000/img1.png",9],["00001/img2.png",6]]}',
    },
  },
  'a row about a file that is gone': {
    needs: 'images',
    train: ['cats/2.png: cats: black', 'dogs/1.png: dogs: '],
    files: { 'metadata.csv': 'file_name,text\ncats/1.png,white\ncats/2.png,black\n' },
  },
  'captions for a few': {
    needs: 'images',
    train: ['1.png', '2.png', '3.png'],
    files: { '1.txt': 'a cat' },
    warns: /Not used, .*\*\.txt/,
  },
  'captions for a few, as asked': {
    needs: 'images',
    train: ['1.png: a cat', '2.png: ', '3.png: '],
    files: { '1.txt': 'a cat' },
    options: { captions: '*.txt' },
    warns: /^Captions: 1/,
  },
  'Flickr30k as published': {
    needs: 'images',
    train: ['flickr30k-images/1.jpg: a cat sits there', 'flickr30k-images/2.jpg: a dog runs away'],
    files: {
      'results_20130124.token':
        '1.jpg#0\tA cat sits there .\n1.jpg#1\tIt is a cat .\n2.jpg#0\tA dog runs away .\n',
    },
  },
  SBU: {
    needs: 'images',
    train: ['1_a.jpg: a cat', '3_c.jpg: a cow'],
    files: {
      'sbu_urls.txt': ['1_a', '2_b', '3_c']
        .map((name) => `http://example.com/7/${name}.jpg\n`)
        .join(''),
      'sbu_captions.txt': 'a cat\na dog\na cow\n',
    },
  },
  'labels in the order of a list': {
    train: ['1.png: dog', '2.png: cat'],
    files: { 'files.txt': '2.png\n1.png', 'labels.txt': 'cat\ndog' },
  },
  "Roboflow's masks": {
    needs: 'masks',
    train: ['1_jpg.rf.7f.jpg', '2_jpg.rf.a8.jpg'],
    others: ['1_jpg.rf.7f_mask.png', '2_jpg.rf.a8_mask.png'],
  },
  "Roboflow's classes": {
    train: ['1.jpg: class_a1', '2.jpg: class_0'],
    files: { '_classes.csv': 'filename, class_0, class_a1\n1.jpg, 0, 1\n2.jpg, 1, 0' },
  },
  "Roboflow's oriented boxes": {
    needs: 'images',
    train: ['images/1.jpg'],
    files: { 'labelTxt/1.txt': '0 2 0 4 2 4 2 2 ship 0' },
    warns: /These are boxes/,
  },
  "Roboflow's VOC": {
    train: ['1.jpg'],
    files: { '1.xml': '<annotation/>' },
    warns: /Labels in this format are not read: 1\.xml/,
  },
  'originals of converted files': {
    needs: 'images',
    train: ['1.jpg', '1.png', '2.png'],
    others: ['2.tiff'],
  },
  'splits as asked': {
    train: ['a/1.png', 'c/3.png'],
    test: ['b/2.png'],
    options: { splits: 'test=b', labels: 'none' },
  },
  'files as asked': {
    needs: 'images',
    train: ['a/1.png'],
    others: ['a/2.gif', 'b/3.png'],
    options: { exclude: '*.gif,b', labels: 'none' },
  },
  'Speech Commands, whose lists leave the rest for training': {
    train: ['no/a_0.png: no', 'yes/a_0.png: yes'],
    test: ['no/b_0.png: no'],
    others: ['yes/c_0.png'],
    files: { 'testing_list.txt': 'no/b_0.png\n', 'validation_list.txt': 'yes/c_0.png\n' },
  },
  'a validation list alone, whose first file is gone': {
    train: ['1.png', '3.png'],
    test: ['take 2.png'],
    files: { 'lists/val.txt': 'gone.png\ntake 2.png\n' },
  },
  UCF101: {
    train: ['UCF-101/Bowl/v_g1.png: Bowl', 'UCF-101/Dive/v_g1.png: Dive'],
    test: ['UCF-101/Dive/v_g2.png: Dive'],
    files: {
      'lists/trainlist01.txt': 'Bowl/v_g1.png 1\nDive/v_g1.png 2\n',
      'lists/testlist01.txt': 'Dive/v_g2.png\n',
    },
  },
  'a test list for each class': {
    train: ['1.png', '2.png', '3.png'],
    files: { 'a_test_split1.txt': '1.png\n', 'b_test_split1.txt': '2.png\n' },
    warns: /--splits train=FILE,test=FILE reads lists/,
  },
  'Kinetics, whose table names excerpts by their ids': {
    train: ['train/-a1b2c3_000010_000020.png: ski', 'train/d4e5f6_7_000003_000013.png: surf'],
    files: { 'train.csv': 'label,youtube_id,time_start\nski,-a1b2c3,10\nsurf,d4e5f6_7,3\n' },
  },
  'FSD50K, whose names are numbers': {
    train: ['17.png: bark', '63.png: rain'],
    files: { 'truth.csv': 'fname,labels\n17,bark\n63,rain\n' },
  },
  FMA: { train: ['000/000002.png', '000/000005.png', '001/001039.png'] },
  'folders by the start of a hash': {
    train: ['0/0a1b2c3d4e5f60718.png', 'f/f0e1d2c3b4a596877.png'],
  },
  folds: { train: ['fold1/1.png', 'fold2/2.png'] },
  'MUSDB18, with a folder for each song': {
    train: ['train/Amber/bass.png', 'train/Birch/bass.png'],
    test: ['test/Cedar/bass.png', 'test/Dune/bass.png'],
  },
  'a folder for each speaker, one of whom is in both splits': {
    train: ['train/ann/1.png', 'train/bob/2.png', 'train/cy/3.png'],
    test: ['test/cy/4.png', 'test/di/5.png', 'test/ed/6.png'],
  },
  'LibriSpeech, with speakers and their chapters': {
    train: ['train-clean/19/198/1.png', 'train-clean/26/495/2.png'],
    test: ['test-clean/121/127/4.png', 'test-clean/61/709/3.png'],
  },
  'a container within each class': { train: ['cat/images/1.png: cat', 'dog/images/1.png: dog'] },
  'a container alone': { train: ['images/1.png', 'images/2.png'] },
  'a run in the folder of its data': {
    train: ['1.png'],
    others: ['runs/a/grids/1.png'],
    files: { 'runs/a/config.json': '{}', 'runs/a/checkpoints/1': '' },
  },
};

/** Describes each sample of a split: 'train/1.png: cat'. */
const samplesIn = ({ files, prefix, labels }: SampleSet): string[] =>
  files.map(({ name }, id) =>
    [prefix + name, ...(labels ? [labels.classes[labels.numbers[id]!]] : [])].join(': '),
  );

describe('data set layouts', () => {
  for (const [name, layout] of Object.entries(cases)) {
    const { train, test: heldOut, others = [], files = {}, options, warns = /^$/, needs } = layout;
    const names = [...[...train, ...(heldOut ?? [])].map((each) => each.split(':')[0]!), ...others];
    const warned = (decisions: readonly Decision[] = []): string =>
      warnings({ decisions })
        .filter((sentence) => !sentence.startsWith('Files:'))
        .join('\n');

    test(`${name}: reads the images of both splits`, async () => {
      await write(names, files);
      const dataset = await open(options);
      assert.deepEqual(samplesOf(dataset), train);
      assert.match(warned(dataset.decisions), warns);
      // A stored run needs none of the options that choose files or sources.
      const stored = { stored: await storedBy({ ...options, path: directory, split: 'train' }) };
      assert.equal((await open(stored)).computeSha256(), dataset.computeSha256());
      if (heldOut === undefined)
        await assert.rejects(open({ ...stored, split: 'test' }), refused(/has no test split/));
      else assert.deepEqual(samplesOf(await open({ ...stored, split: 'test' })), heldOut);
    });

    for (const kind of testedKinds.filter((each) =>
      mediaWith[needs ?? 'nothing'].includes(each.name),
    ))
      test(`${name}: reads ${kind.name}`, async () => {
        const renamed = (text: string): string =>
          text
            .replaceAll(/\.(png|jpe?g)\b/gi, `.${kind.ending}`)
            .replaceAll(/\bimages\//g, `${kind.container}/`);
        const expected = (samples: readonly string[] | undefined): string[] | undefined =>
          samples?.map((each) =>
            renamed(kind.name === 'music' && !options?.labels ? each.split(':')[0]! : each),
          );
        await writeFiles(directory, {
          ...Object.fromEntries(names.map((each, seed) => [renamed(each), kind.file(seed)])),
          ...Object.fromEntries(Object.entries(files).map(([file, text]) => [file, renamed(text)])),
        });
        const request = { ...kind.request, ...options, split: 'train', path: directory } as const;
        const listings = createListings();
        const { files: spec } = await inferFilesAt(request, listings);
        // The files are found by the spec alone, without the options.
        const use = { split: 'train', path: directory } as const;
        const found = await findFiles(
          { files: JSON.parse(json(spec)), holdOut: options?.holdOut },
          use,
          createListings(),
        );
        assert.ok(found?.kind === 'samples');
        assert.deepEqual(samplesIn(found.train), expected(train));
        assert.deepEqual(found.test && samplesIn(found.test), expected(heldOut));
        // Music has no use for tables of labels, and says so.
        if (kind.name !== 'music') assert.match(warned(found.decisions), warns);
      });
  }

  test('never merges nested split folders into the training data', async () => {
    await write(['cats/train/1.png', 'cats/test/2.png', 'dogs/train/3.png', 'dogs/test/4.png']);
    await assert.rejects(
      open(),
      refused(
        /splits inside several subfolders, .*--include dogs\. .*--splits '?train=train,test=test/,
      ),
    );
    assert.deepEqual(samplesOf(await open({ include: 'cats' })), ['cats/train/1.png']);
    assert.deepEqual(samplesOf(await open({ splits: 'train=train,test=test', split: 'test' })), [
      'cats/test/2.png: cats',
      'dogs/test/4.png: dogs',
    ]);
  });

  test("picks among an image's captions uniformly, by seed", async () => {
    await write(['1.png', '2.png'], {
      'captions.txt': 'image,caption\n1.png,one\n1.png,two\n1.png,three\n2.png,four\n',
    });
    const dataset = await open();
    assert.deepEqual(samplesOf(dataset, 5), ['1.png: three', '2.png: four']);
    const chosen = (seed: number, position: number) =>
      [...createIdStream(seed, 2).randomAt(position, 300)].map(
        (random) => samplesOf(dataset, random)[0],
      );
    for (const word of ['one', 'two', 'three'])
      assert.ok(chosen(1, 0).filter((each) => each === `1.png: ${word}`).length > 70);
    assert.deepEqual(chosen(1, 300), chosen(1, 300));
    for (const other of [chosen(2, 0), chosen(1, 300)]) assert.notDeepEqual(other, chosen(1, 0));
  });

  test('reads one array file per sample from class folders', async () => {
    const array = (...values: number[]) => npy('<f8', [values.length], Float64Array.from(values));
    await writeFiles(directory, {
      'no/1.npy': array(1, 2),
      'no/2.npy': array(3, 4),
      'yes/1.npy': array(5, 6),
    });
    const dataset = await open();
    assert.deepEqual(
      [valuesOf(dataset, 'x'), valuesOf(dataset, 'label')],
      [
        [1, 2, 3, 4, 5, 6],
        [0, 0, 1],
      ],
    );
    await writeFiles(directory, { 'yes/1.npy': npy('<f4', [4], new Float32Array(4)) });
    await assert.rejects(
      async () => (await open()).computeSha256(),
      refused(/1\.npy holds 4 float32, but .* holds 2 float32/),
    );
  });

  test('names large unread files, and never takes a README for the data', async () => {
    await writeFiles(directory, {
      'README.md': 'About the data',
      'data/train.arrow': new Uint8Array(5000),
    });
    await assert.rejects(
      open(),
      refused(
        /no data that can be read, only data\/train\.arrow \(5 kB\)\. Save the table as Parquet/,
      ),
    );
    await writeFiles(directory, {
      'notes.txt': 'Some notes',
      'data/talk.wav': new Uint8Array(9000),
    });
    assert.match(warnings(await open()).join(), /More than that is left out: data\/talk\.wav/);
  });

  test('prefers a table to a few images, and finds it in subfolders', async () => {
    await write(['download/plot.png'], {
      'download/homes.csv': `rooms,price\n${'3,100\n4,200\n'.repeat(20)}`,
    });
    assert.equal((await open()).count, 40);
  });

  test('reads a table of texts as text, and rejects image options for it', async () => {
    const rows = Array.from(
      { length: 30 },
      (_, row) =>
        `The story ${row} goes on and on for a while so that it is clearly a text and no class\n`,
    );
    await writeFiles(directory, {
      'README.md': 'A card',
      'data/train.csv': `text\n${rows.join('')}`,
    });
    assert.match(said(await open()), /The first text begins: "The story 0/);
    await assert.rejects(
      open({ labels: 'text' }),
      refused(/--labels applies only to data with a file for each sample/),
    );
  });

  test('rejects an option that matches nothing, and lists the candidates', async () => {
    await write(['1.png'], { 'labels.csv': 'file,kind,size\n1.png,cat,3\n' });
    await assert.rejects(
      open({ labels: 'breed' }),
      refused(/--labels breed: there is no such column\. .*labels\.csv \(kind, size\)/),
    );
    await assert.rejects(
      open({ splits: 'test=val' }),
      refused(/neither a folder of samples nor a list of samples called val/),
    );
    await assert.rejects(open({ include: '*.jpg' }), refused(/matches none of the files/));
  });

  test('a resumed run ignores files added beside its data', async () => {
    await write(['1.png', '2.png']);
    const before = await open();
    const stored = await storedBy({ path: directory, split: 'train' });
    await write([], { 'metadata.csv': 'file_name,label,text\n1.png,a,a cat\n2.png,b,a dog\n' });
    const after = await open({ stored });
    assert.equal(after.computeSha256(), before.computeSha256());
    assert.notEqual((await open()).computeSha256(), before.computeSha256());
  });
});
