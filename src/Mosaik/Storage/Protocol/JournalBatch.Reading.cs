using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Storage.Protocol;

// Parses the body of a stored write-ahead log batch. Besides log changes, it can hold the lineage (the id of the bootstrap that started the
// log), whether the group has had a Rust peer, and watermarks (the durable term and commit index reported by each member).
internal sealed partial class JournalBatch
{
    /// <summary>Replays the records of a body whose checksum the caller has verified. Returns false if the format is unknown.</summary>
    public static bool TryReplay(ReadOnlySpan<byte> body, IJournalReplayTarget target)
    {
        var reader = new PostcardReader(body);
        while (!reader.IsAtEnd)
        {
            if (!reader.TryReadByte(out var kind) || !TryReadRecord((Kind)kind, body, ref reader, target))
                return false;
        }

        return true;
    }

    private static bool TryReadRecord(Kind kind, ReadOnlySpan<byte> body, ref PostcardReader reader, IJournalReplayTarget target)
    {
        // These records have no content. They mark features that a reader of the journal must support.
        if (kind is Kind.Resized or Kind.FeatureLevel)
            return true;
        if (kind == Kind.SetKnownPeers)
            return TryReadKnownPeers(ref reader, target);
        if (kind == Kind.SetWatermarks)
            return TryReadWatermarks(ref reader, target);
        if (kind == Kind.Lineage)
            return TryReadLineage(ref reader, target);

        // The remaining records are Truncate (index), Begin (index and term of a snapshot) and Entries (first index, term, entries).
        if (kind is not (Kind.Entries or Kind.Truncate or Kind.Begin) || !LogIndex.TryRead(ref reader, out var index))
            return false;
        if (kind == Kind.Truncate)
        {
            target.Truncate(index);
            return true;
        }

        if (!Term.TryRead(ref reader, out var term))
            return false;
        if (kind == Kind.Entries)
            return TryReadEntries(index, term, body, ref reader, target);
        target.StartAfterSnapshot(new LogCursor(term, index));
        return true;
    }

    private static bool TryReadEntries(LogIndex index, Term term, ReadOnlySpan<byte> body, ref PostcardReader reader, IJournalReplayTarget target)
    {
        if (!reader.TryReadCount(1, out var count))
            return false;
        for (var i = 0; i < count; i++, index = index.Next)
        {
            var start = reader.Position;
            if (!reader.TryReadBytes(out var bytes))
                return false;
            target.Append(index, term, bytes, lengthPrefixedBytes: body[start..reader.Position], position: start);
        }

        return true;
    }

    private static bool TryReadLineage(ref PostcardReader reader, IJournalReplayTarget target)
    {
        var lineage = reader.ReadBool() ? reader.ReadId() : default(UniqueId?);
        var hasHadRustPeer = reader.ReadBool();
        if (!reader.IsValid())
            return false;
        target.SetLineage(lineage, hasHadRustPeer);
        return true;
    }

    private static bool TryReadKnownPeers(ref PostcardReader reader, IJournalReplayTarget target)
    {
        var peers = reader.ReadList(int.MaxValue, static (ref r) => r.ReadPeerUnchecked(), PeerId.Length);
        if (!reader.IsValid())
            return false;
        target.SetKnownPeers(peers);
        return true;
    }

    private static bool TryReadWatermarks(ref PostcardReader reader, IJournalReplayTarget target)
    {
        if (!reader.TryReadCount(GroupMember.Length, out var count))
            return false;
        var watermarks = new DurableWatermark[count];
        for (var i = 0; i < count; i++)
        {
            if (!GroupMember.TryRead(ref reader, out var member) || !Term.TryRead(ref reader, out var term)
                || !LogIndex.TryRead(ref reader, out var index))
                return false;
            watermarks[i] = new DurableWatermark(member, term, index);
        }

        target.SetWatermarks(watermarks);
        return true;
    }
}
