/**
 * TensorFlow's DLL for Windows imports some 200 names from Python's, which its C interface never
 * uses. Windows loads it only if they exist. So it gets a DLL without any code, in which each name
 * is the same page of zeros: a call would end the process at once.
 *
 * Fields are named as in Microsoft's specification of the PE format. An RVA is an address relative
 * to the start of the loaded DLL.
 */
import { withFile } from '@lockstep/shared';

const pageBytes = 4096;
const coffHeaderBytes = 20;
const optionalHeaderBytes = 240;
const sectionHeaderBytes = 40;
const importEntryBytes = 20;
const exportDirectoryBytes = 40;

/** The names that the 64-bit DLL at `path` imports from the DLL `from`. */
export function importedNames(path: string, from: string): Promise<string[]> {
  return withFile(path, 'r', async (file) => {
    const read = async (position: number, bytes: number): Promise<Buffer> =>
      (await file.read(Buffer.alloc(bytes), 0, bytes, position)).buffer;
    const headers = await read(0, pageBytes);
    const coff = headers.readUInt32LE(0x3c) + 4;
    const optional = coff + coffHeaderBytes;
    const sections = Array.from({ length: headers.readUInt16LE(coff + 2) }, (_, index) => {
      const start = optional + headers.readUInt16LE(coff + 16) + index * sectionHeaderBytes;
      return { rva: headers.readUInt32LE(start + 12), position: headers.readUInt32LE(start + 20) };
    });
    const readAt = (rva: number, bytes: number): Promise<Buffer> => {
      const section = sections.findLast((each) => each.rva <= rva)!;
      return read(section.position + rva - section.rva, bytes);
    };
    const numberAt = async (rva: number): Promise<number> => (await readAt(rva, 4)).readUInt32LE();
    const textAt = async (rva: number): Promise<string> =>
      (await readAt(rva, 256)).toString('latin1').split('\0')[0]!;

    const names: string[] = [];
    const importTable = headers.readUInt32LE(optional + 120);
    for (let entry = importTable; (await numberAt(entry + 12)) !== 0; entry += importEntryBytes) {
      if ((await textAt(await numberAt(entry + 12))).toLowerCase() !== from) continue;
      // Its lookup table has the RVA of each name, which follows a hint of two bytes.
      for (let slot = await numberAt(entry); (await numberAt(slot)) !== 0; slot += 8)
        names.push(await textAt((await numberAt(slot)) + 2));
    }
    return names;
  });
}

/**
 * The bytes of a DLL that exports these names. It has a page of headers and one section: the zeros,
 * then the tables. Positions equal RVAs.
 */
export function standInDll(dllName: string, exported: readonly string[]): Buffer {
  // Windows looks names up by bisection.
  const names = exported.toSorted();
  const zeros = pageBytes;
  const directory = 2 * pageBytes;
  const addresses = directory + exportDirectoryBytes;
  const namePointers = addresses + 4 * names.length;
  const ordinals = namePointers + 4 * names.length;
  const texts = ordinals + 2 * names.length;
  const end = texts + [dllName, ...names].join('\0').length + 1;
  const dll = Buffer.alloc(Math.ceil(end / pageBytes) * pageBytes);

  writeHeaders(dll, directory, end - directory);
  dll.writeUInt32LE(texts, directory + 12); // Name RVA
  dll.writeUInt32LE(1, directory + 16); // Ordinal Base
  dll.writeUInt32LE(names.length, directory + 20); // Address Table Entries
  dll.writeUInt32LE(names.length, directory + 24); // Number of Name Pointers
  dll.writeUInt32LE(addresses, directory + 28);
  dll.writeUInt32LE(namePointers, directory + 32);
  dll.writeUInt32LE(ordinals, directory + 36);
  let text = texts + dll.write(dllName, texts, 'latin1') + 1;
  for (const [index, name] of names.entries()) {
    dll.writeUInt32LE(zeros, addresses + 4 * index);
    dll.writeUInt32LE(text, namePointers + 4 * index);
    dll.writeUInt16LE(index, ordinals + 2 * index);
    text += dll.write(name, text, 'latin1') + 1;
  }
  return dll;
}

function writeHeaders(dll: Buffer, exportTable: number, exportBytes: number): void {
  const signature = 0x40;
  dll.write('MZ');
  dll.writeUInt32LE(signature, 0x3c);
  dll.write('PE', signature);

  const coff = signature + 4;
  dll.writeUInt16LE(0x8664, coff); // Machine: x64
  dll.writeUInt16LE(1, coff + 2); // NumberOfSections
  dll.writeUInt16LE(optionalHeaderBytes, coff + 16);
  dll.writeUInt16LE(0x2022, coff + 18); // Characteristics: DLL, LARGE_ADDRESS_AWARE, EXECUTABLE_IMAGE

  const optional = coff + coffHeaderBytes;
  dll.writeUInt16LE(0x20b, optional); // Magic: PE32+
  dll.writeBigUInt64LE(0x1_8000_0000n, optional + 24); // ImageBase
  dll.writeUInt32LE(pageBytes, optional + 32); // SectionAlignment
  dll.writeUInt32LE(pageBytes, optional + 36); // FileAlignment
  dll.writeUInt16LE(6, optional + 40); // MajorOperatingSystemVersion
  dll.writeUInt16LE(6, optional + 48); // MajorSubsystemVersion
  dll.writeUInt32LE(dll.length, optional + 56); // SizeOfImage
  dll.writeUInt32LE(pageBytes, optional + 60); // SizeOfHeaders
  dll.writeUInt16LE(3, optional + 68); // Subsystem: console
  dll.writeUInt16LE(0x160, optional + 70); // DllCharacteristics: NX_COMPAT, DYNAMIC_BASE, HIGH_ENTROPY_VA
  dll.writeUInt32LE(16, optional + 108); // NumberOfRvaAndSizes
  dll.writeUInt32LE(exportTable, optional + 112);
  dll.writeUInt32LE(exportBytes, optional + 116);

  const section = optional + optionalHeaderBytes;
  dll.write('.data', section);
  dll.writeUInt32LE(dll.length - pageBytes, section + 8); // VirtualSize
  dll.writeUInt32LE(pageBytes, section + 12); // VirtualAddress
  dll.writeUInt32LE(dll.length - pageBytes, section + 16); // SizeOfRawData
  dll.writeUInt32LE(pageBytes, section + 20); // PointerToRawData
  dll.writeUInt32LE(0xc000_0040, section + 36); // Characteristics: data that is read and written, and never run
}
