using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Primitives;
using Mosaik.Storage.Protocol;

namespace Mosaik.Simulation.Deployments.Scenarios;

/// <summary>Models a release without feature levels, which reports a newer format when a journal has a kind of record that it does not know.</summary>
internal sealed class LegacyJournalReader : IJournalReplayTarget
{
    private const byte LastKnownKind = 7;

    public static bool CanRead(IDisk folder) => folder.ListFiles().Where(JournalFiles.IsSegment).All(name => CanReadSegment(folder, name));

    public void Append(LogIndex index, Term term, ReadOnlySpan<byte> bytes, ReadOnlySpan<byte> lengthPrefixedBytes, int position) { }

    public void Truncate(LogIndex fromIndex) { }

    public void StartAfterSnapshot(LogCursor cursor) { }

    public void SetLineage(UniqueId? lineage, bool hasHadRustPeer) { }

    public void SetKnownPeers(IReadOnlyList<PeerId> peers) { }

    public void SetWatermarks(IReadOnlyList<DurableWatermark> watermarks) { }

    private static bool CanReadSegment(IDisk folder, string name)
    {
        using var file = folder.OpenFile(name);
        var bytes = new byte[file.Length];
        file.Read(0, bytes);
        if (!SegmentHeader.TryRead(bytes, out var header))
            throw new InvalidDataException($"The header of {name} is invalid.");
        var reader = new SegmentReader(bytes, header);
        while (reader.TryRead(out _, out var body))
        {
            // A record begins wherever the preceding bytes are complete records.
            for (var at = 0; at < body.Length; at++)
            {
                if (body[at] > LastKnownKind && JournalBatch.TryReplay(body[..at], new LegacyJournalReader()))
                    return false;
            }
        }

        return true;
    }
}
