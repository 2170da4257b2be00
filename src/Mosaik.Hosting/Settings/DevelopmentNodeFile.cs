using System.Globalization;

namespace Mosaik.Hosting.Settings;

/// <summary>The file through which a running development node tells the CLI how to connect. The file is in the node's data directory.</summary>
/// <param name="ProcessId">The node's process. A killed process leaves its file behind.</param>
/// <param name="Network">The network name.</param>
/// <param name="Peer">The node's address, as <c>ID@HOST:PORT</c>.</param>
/// <param name="Key">The generated network key. The value is empty if the application has configured a key, which must not be copied to disk.</param>
internal sealed record DevelopmentNodeFile(int ProcessId, string Network, string Peer, string Key)
{
    /// <summary>The directory in the content root that contains the data directories of development nodes.</summary>
    public const string RootDirectoryName = ".mosaik";

    public const string FileName = "address";

    public static DevelopmentNodeFile? Parse(string text) =>
        text.Split('\n') is [var process, var network, var peer, var key, _, ..] && int.TryParse(process, CultureInfo.InvariantCulture, out var id)
            ? new(id, network, peer, key)
            : null;

    public string Format() => FormattableString.Invariant($"{ProcessId}\n{Network}\n{Peer}\n{Key}\n");
}
