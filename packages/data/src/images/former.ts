/** How 0.1.0 decoded images, for the runs that it began: it ignored EXIF's orientation, and transparency. */
import { readsAsIn, type Understanding } from '../common/understanding.ts';
import type { PictureHeader } from './formats/format.ts';
import { uprightSize } from './formats/orientation.ts';

export const readsPixelsAsStored = (understood: Understanding | undefined): boolean => readsAsIn(understood, '0.1.0');

/** The header of an image that is not turned upright. */
export function storedHeader<Header extends PictureHeader>(header: Header): Header {
  // Exchanging the sides again undoes it.
  return { ...header, ...uprightSize(header.width, header.height, header.orientation), orientation: 1 };
}
