using System.Globalization;
using Mosaik.FileSystem.Driver;
using Mosaik.Storage.Protocol;

namespace Mosaik.Storage.Driver;

/// <summary>The file through which a running single node or development node tells the CLI how to connect.</summary>
/// <param name="ProcessId">The node's process. A killed process leaves its file behind.</param>
/// <param name="Network">The network name.</param>
/// <param name="Peer">The node's address, as <c>ID@HOST:PORT</c>.</param>
/// <param name="Key">The generated network key. The value is empty if the application has configured a key, which must not be copied to disk.</param>
internal sealed record NodeAddressFile(int ProcessId, string Network, string Peer, string Key)
{
    /// <summary>The directory in the content root that contains the data directories of development nodes.</summary>
    public const string DevelopmentDirectoryName = ".mosaik";

    public const string FileName = "address";

    /// <summary>Reads a directory's file. Returns null if the file has another format.</summary>
    public static NodeAddressFile? Read(string directory) =>
        File.ReadAllText(Path.Combine(directory, FileName)).Split('\n') is [var process, var network, var peer, var key, _, ..]
        && int.TryParse(process, CultureInfo.InvariantCulture, out var id)
            ? new(id, network, peer, key)
            : null;

    /// <summary>Replaces a directory's file, and returns its path. Only this user can read the file, because it contains the network key.</summary>
    public string Write(string directory)
    {
        var disk = new SystemDisk(directory);
        TextFile.WriteText(disk, FileName, FormattableString.Invariant($"{ProcessId}\n{Network}\n{Peer}\n{Key}\n"));
        return Path.Combine(disk.Path, FileName);
    }
}
