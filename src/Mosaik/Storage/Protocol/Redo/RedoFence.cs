using Mosaik.FileSystem;

namespace Mosaik.Storage.Protocol.Redo;

/// <summary>
/// Marks a data directory whose latest writes may exist only in the <see cref="RedoLog"/>, the write-ahead log that a node's groups share.
/// The <i>fence</i> is a newer format number in the metadata file <c>node</c>, so a reader that does not replay that log refuses the
/// directory. While no fence is set, the redo log is ignored.
/// </summary>
internal static class RedoFence
{
    public const string NodeFileName = "node";

    /// <summary>The first lines of a fenced file. The original lines follow, except for the format line.</summary>
    public const string Prefix = "format: 2\nredo: required\n";

    // The original file is kept under this name, so that removing the fence needs no free disk space.
    private const string OriginalFileName = "node.unfenced";

    public static bool IsSet(IDisk root) => TextFile.ReadText(root, NodeFileName)?.StartsWith(Prefix, StringComparison.Ordinal) == true;

    public static void Set(IDisk root)
    {
        var originalLines = SaveOriginal(root);
        TextFile.WriteText(root, NodeFileName, Prefix + string.Concat(originalLines.Select(static line => $"{line.Name}: {line.Value}\n")));
    }

    public static void Remove(IDisk root)
    {
        if (IsSet(root))
        {
            if (!root.ListFiles().Contains(OriginalFileName, StringComparer.Ordinal))
                SaveOriginal(root);
            root.Rename(OriginalFileName, NodeFileName);
        }

        root.FlushDirectory(); // also needed without a fence, because an earlier attempt may have stopped after the rename
    }

    private static (string Name, string Value)[] SaveOriginal(IDisk root)
    {
        var node = TextFile.Read(root, NodeFileName, "peer", "network") ?? throw new FileNotFoundException($"The file '{NodeFileName}' is missing.");
        (string, string)[] lines = [("peer", node["peer"]), ("network", node["network"])];
        TextFile.Write(root, OriginalFileName, lines);
        return lines;
    }
}
