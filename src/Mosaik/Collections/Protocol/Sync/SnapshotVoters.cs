using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Postcard;

namespace Mosaik.Collections.Protocol.Sync;

/// <summary>The voter set in effect at a snapshot: the encoded configuration log entry, and that entry's index.</summary>
internal sealed class SnapshotVoters(LogIndex index, ReadOnlyMemory<byte> entry)
{
    private const int MaxVarintLength = 10;

    public static SnapshotVoters? FromConfig((LogIndex Index, ConfigEntry Entry)? config) =>
        config is { } value ? new SnapshotVoters(value.Index, value.Entry.Encode()) : null;

    public static bool TryRead(ReadOnlySpan<byte> bytes, out SnapshotVoters? config)
    {
        var reader = new PostcardReader(bytes);
        config = null;
        if (!LogIndex.TryRead(ref reader, out var index) || !RaftWire.IsInRange(index))
            return false;
        config = new SnapshotVoters(index, reader.Unread.ToArray());
        return true;
    }

    public ReadOnlyMemory<byte> Encode()
    {
        var bytes = new byte[MaxVarintLength + entry.Length];
        var writer = new PostcardWriter(bytes);
        index.Write(ref writer);
        writer.WriteRaw(entry.Span);
        return bytes.AsMemory(0, writer.Position);
    }

    /// <summary>
    /// Decodes the entry, or returns null if it is invalid. The entry must fit the group's configured number of voters, unless it records that
    /// the group was resized.
    /// </summary>
    public (LogIndex Index, ConfigEntry Entry)? Decode(int initialVoterCount) =>
        ConfigEntry.TryRead(entry.Span, initialVoterCount, out var configEntry) && configEntry is not null ? (index, configEntry) : null;

    public static bool AreEqual(SnapshotVoters? left, SnapshotVoters? right) =>
        (left?.Encode() ?? default).Span.SequenceEqual((right?.Encode() ?? default).Span);
}
