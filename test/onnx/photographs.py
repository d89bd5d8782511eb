# Writes photographs as Pillow saves them, and checks with Pillow what their results have kept.
#   python photographs.py write FOLDER
#   python photographs.py check FOLDER RESULTS
#   python photographs.py bicubic INPUTS TARGETS
import pathlib, sys
import numpy
from PIL import Image, ImageCms, ImageOps

command, folder = sys.argv[1], pathlib.Path(sys.argv[2])
taken = "2021:07:04 12:30:00"

if command == "write":
    folder.mkdir()
    # A JPEG holds a profile of this length in two segments.
    profile = ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")).tobytes() + bytes(70_000)
    for ending, order in ("jpg", ">"), ("png", "<"), ("webp", "<"), ("avif", ">"):
        exif = Image.Exif()
        exif.endian = order
        exif.update({0x0132: taken, 0x0110: "Camera", 0x0112: 6 if ending == "jpg" else 1, 0x8769: {0x9003: taken}})
        image = Image.new("RGBA" if ending == "png" else "RGB", (24, 16), "orange")
        if ending == "png":
            image.paste((0, 0, 0, 0), (0, 0, 8, 16))
        image.save(folder / f"{ending}.{ending}", icc_profile=profile, exif=exif, dpi=(300, 300))

if command == "check":
    for path in folder.iterdir():
        source = ImageOps.exif_transpose(Image.open(path))
        (result,) = map(Image.open, pathlib.Path(sys.argv[3]).glob(f"{path.stem}.*"))
        assert ImageOps.exif_transpose(result).size == (2 * source.width, 2 * source.height), path
        assert result.info["icc_profile"] == source.info["icc_profile"], path
        assert result.getexif()[0x0132] == result.getexif().get_ifd(0x8769)[0x9003] == taken, path
        assert "dpi" not in source.info or round(result.info["dpi"][0]) == 300, path
        if source.mode == "RGBA":
            assert [result.getpixel((x, 5))[3] for x in (2, 40)] == [0, 255], path

if command == "bicubic":
    def psnr(path):
        target = Image.open(pathlib.Path(sys.argv[3]) / path.name).convert("RGB")
        scaled = Image.open(path).convert("RGB").resize(target.size, Image.BICUBIC)
        return -10 * numpy.log10(((numpy.asarray(scaled) / 255 - numpy.asarray(target) / 255) ** 2).mean())

    print(numpy.mean([psnr(path) for path in folder.iterdir()]))
