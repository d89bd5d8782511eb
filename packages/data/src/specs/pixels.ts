/** The part of a spec that says how arrays become images of bytes, with their channels last. */
import { z } from 'zod';

export const pixelReadingSchema = z.object({
  field: z.string(),
  /** The shape of the field that recipes get. */
  shape: z.array(z.int().min(1)).readonly(),
  /** Whether the file has the channels one after the other, as PyTorch does. */
  isChannelsFirst: z.boolean(),
  /** The values of black and of white in the file. They become 0 and 255. */
  range: z.tuple([z.number(), z.number()]).readonly(),
  /** Whether values between two levels are rounded. Otherwise such a value is refused. */
  isRounded: z.boolean(),
});
export type PixelReading = z.infer<typeof pixelReadingSchema>;
export type PixelRange = PixelReading['range'];

export const pixelsSpecSchema = z.array(pixelReadingSchema).readonly();
export type PixelsSpec = z.infer<typeof pixelsSpecSchema>;

export const byteRange: PixelRange = [0, 255];
export const isByteRange = (range: PixelRange): boolean => range.join() === byteRange.join();
