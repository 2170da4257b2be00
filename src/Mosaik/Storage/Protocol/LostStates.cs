using System.Globalization;
using Mosaik.FileSystem;
using Mosaik.Groups.Protocol.Raft.Durability;

namespace Mosaik.Storage.Protocol;

/// <summary>
/// Keeps copies of a journal whose writes a rollback discards (docs/protocol/storage.md). A copy consists of the journal's files with the
/// suffix <c>.lost-TERM-INDEX-COUNT</c>, which names the last lost entry and the number of lost entries. Replay ignores these files.
/// </summary>
internal static class LostStates
{
    /// <summary>The limit for one group. The copies with the most lost entries stay, so that small rollbacks cannot evict a large one.</summary>
    public const int MaxCopies = 3;

    private const string Prefix = ".lost-";
    private const int BufferBytes = 64 * 1024;

    /// <summary>Copies the journal, which must not change meanwhile.</summary>
    /// <returns>The suffix of the copy, or null if <see cref="MaxCopies"/> copies with at least as many lost entries exist.</returns>
    public static string? SetAside(IDisk disk, LostEntries lost)
    {
        var suffix = string.Create(CultureInfo.InvariantCulture, $"{Prefix}{lost.Last.Term.Value}-{lost.Last.Index.Value}-{lost.Count}");
        var copies = ListCopies(disk);
        while (copies.Contains(suffix))
            suffix += "+"; // logs that were bootstrapped separately can have the same positions
        if (copies.Count(copy => GetLostCount(copy) >= lost.Count) >= MaxCopies)
            return null;
        try
        {
            foreach (var name in disk.ListFiles().Where(static name => JournalFiles.IsSegment(name) || JournalFiles.IsSnapshot(name)))
                Copy(disk, name, name + suffix);
            disk.FlushDirectory();

            // The group file comes last, and marks the copy as complete.
            TextFile.WriteText(disk, GroupFile.FileName + suffix, TextFile.ReadText(disk, GroupFile.FileName) ?? "");
        }
        finally
        {
            DeleteAllExcept(disk, [.. ListCopies(disk).OrderByDescending(GetLostCount).Take(MaxCopies)]); // also frees a full disk again
        }

        return suffix;
    }

    private static List<string> ListCopies(IDisk disk) =>
    [
        .. disk.ListFiles().Where(static name => name.StartsWith(GroupFile.FileName + Prefix, StringComparison.Ordinal))
            .Select(static name => name[GroupFile.FileName.Length..]).Where(static suffix => GetLostCount(suffix) > 0),
    ];

    private static ulong GetLostCount(string suffix) =>
        ulong.TryParse(suffix.AsSpan(suffix.LastIndexOf('-') + 1).TrimEnd('+'), NumberStyles.None, CultureInfo.InvariantCulture, out var count) ? count : 0;

    // Deletes the group files first, so that a partly deleted copy does not look complete.
    private static void DeleteAllExcept(IDisk disk, List<string> suffixes)
    {
        foreach (var name in disk.ListFiles().OrderByDescending(static name => name.StartsWith(GroupFile.FileName, StringComparison.Ordinal)))
        {
            if (name.IndexOf(Prefix, StringComparison.Ordinal) is >= 0 and var start && !suffixes.Contains(name[start..]))
                disk.Delete(name);
        }
    }

    private static void Copy(IDisk disk, string from, string to)
    {
        using var source = disk.OpenFile(from);
        using var target = disk.CreateFile(to);
        var buffer = new byte[BufferBytes];
        for (long offset = 0, length = source.Length; offset < length; offset += BufferBytes)
        {
            var chunk = buffer.AsSpan(0, (int)Math.Min(BufferBytes, length - offset));
            source.Read(offset, chunk);
            target.Write(offset, chunk);
        }

        target.Flush();
    }
}
