using Mosaik.Groups;
using Mosaik.Postcard;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// The entries that a leader has between the parting and a snapshot. They say what a state cannot: which keys were changed back, and what
/// was merged from elsewhere. And who gets them knows its past without a gap, should the network be divided again.
/// </summary>
/// <param name="Parting">The index before the first one.</param>
/// <param name="Entries">The entries.</param>
internal sealed record Past(ulong Parting, IReadOnlyList<LogEntry> Entries)
{
    /// <summary>More is not sent, counted by <see cref="SizeOf"/>.</summary>
    public const int MaxBytes = 4 * 1024 * 1024;

    private const int Overhead = 16;

    /// <summary>What an entry takes at most.</summary>
    public static int SizeOf(LogEntry entry) => entry.Bytes.Length + Overhead;

    /// <summary>Reads what <see cref="Encode"/> wrote; null when it is malformed, or does not end with an anchor.</summary>
    public static Past? Read(ReadOnlySpan<byte> bytes, LogCursor anchor)
    {
        var reader = new PostcardReader(bytes);
        if (!reader.TryReadCount(2, out var count) || count is 0 or > MaxBytes / Overhead || (ulong)count > anchor.Index.Value)
            return null;
        var entries = new LogEntry[count];
        for (var i = 0; i < count; i++)
        {
            if (!reader.TryReadUInt64(out var term) || !reader.TryReadBytes(MaxBytes, out var command))
                return null;
            entries[i] = new LogEntry(new Term(term), command.ToArray());
        }

        return entries[^1].Term == anchor.Term ? new Past(anchor.Index.Value - (ulong)count, entries) : null;
    }

    /// <summary>For <see cref="Read"/>.</summary>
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
