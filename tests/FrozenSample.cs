using System.Formats.Tar;
using System.IO.Compression;

namespace Mosaik.Tests;

/// <summary>The files that a release has written, and the content that it had acknowledged (tests/vectors/README.md).</summary>
/// <param name="Name">The path below <c>tests/vectors/releases</c> without its extension, which is <c>COMMIT/FORM.ENDING</c>.</param>
internal sealed record FrozenSample(string Name)
{
    /// <summary>A tar archive with Brotli. A journal's segments are mostly zeros, for which a zip archive needs ten times the space.</summary>
    public const string Extension = ".tar.br";

    /// <summary>The forms with this prefix were written by the CLI.</summary>
    public const string CliPrefix = "cli-";

    public static IEnumerable<FrozenSample> All =>
        from file in Directory.GetFiles(Repository.Vectors("releases"), "*" + Extension, SearchOption.AllDirectories).Order(StringComparer.Ordinal)
        select new FrozenSample($"{Path.GetFileName(Path.GetDirectoryName(file))}/{Path.GetFileName(file)[..^Extension.Length]}");

    /// <summary>The way in which the program was started.</summary>
    public string Form => Name.Split('/', '.')[1];

    public bool IsFromCli => Form.StartsWith(CliPrefix, StringComparison.Ordinal);

    public string[] ReadExpected() => File.ReadAllLines(Repository.Vectors("releases", Name + ".txt"));

    public void ExtractTo(string directory) => Extract(Repository.Vectors("releases", Name + Extension), directory);

    public static void Extract(string archive, string directory)
    {
        using var tar = new BrotliStream(File.OpenRead(archive), CompressionMode.Decompress);
        TarFile.ExtractToDirectory(tar, directory, overwriteFiles: false);
    }
}
