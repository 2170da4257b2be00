using Mosaik.Groups;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// The leader's entries between a fork point and a snapshot. Unlike the snapshot, they show which keys were changed back and what was merged.
/// The receiver also retains them, for merges with further sides.
/// </summary>
internal sealed record LogSuffix(ulong Fork, IReadOnlyList<LogEntry> Entries)
{
    /// <summary>The largest suffix that is sent, as measured by <see cref="SizeOf"/>.</summary>
    public const int MaxBytes = 4 * 1024 * 1024;

    private const int Overhead = 16;

    public static int SizeOf(LogEntry entry) => entry.Bytes.Length + Overhead;

    /// <summary>Reads what <see cref="Encode"/> wrote; null if it is malformed, or does not end at the snapshot's anchor.</summary>
    public static LogSuffix? Read(ReadOnlySpan<byte> bytes, LogCursor anchor)
    {
        var reader = new PostcardReader(bytes);
        var maxCount = (int)Math.Min(MaxBytes / Overhead, anchor.Index.Value);
        var entries = reader.ReadList(maxCount, static (ref r) => new LogEntry(new Term(r.ReadUInt64()), r.ReadBytes(MaxBytes).ToArray()), minItemBytes: 2);
        return entries is [.., var last] && last.Term == anchor.Term ? new LogSuffix(anchor.Index.Value - (ulong)entries.Length, entries) : null;
    }

    public ReadOnlyMemory<byte> Encode()
    {
        var bytes = new byte[Overhead + Entries.Sum(SizeOf)];
        var writer = new PostcardWriter(bytes);
        writer.WriteCount(Entries.Count);
        foreach (var entry in Entries)
        {
            writer.WriteUInt64(entry.Term.Value);
            writer.WriteBytes(entry.Bytes.Span);
        }

        return bytes.AsMemory(0, writer.Position);
    }
}
