using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Primitives;

namespace Mosaik.Storage.Protocol;

/// <summary>
/// Checks whether a Raft group's directory contains data, by replaying the segment files of its journal (write-ahead log) into this object.
/// The check changes no files, ignores records that hold only metadata, and stops at the first log entry.
/// </summary>
internal sealed class DirectoryProbe : IJournalReplayTarget
{
    private bool _readsAllBatches, _hasKnownPeers;

    /// <summary>Whether the journal records a nonzero Raft term.</summary>
    public bool HasTerm { get; private set; }

    /// <summary>Whether the member has ever stored a log entry. Also true if the directory cannot be read.</summary>
    public bool HasEntries { get; private set; }

    public static DirectoryProbe Run(IDisk disk, GroupFile metadata)
    {
        var names = disk.ListFiles();

        // A snapshot implies earlier entries. A journal that its metadata file does not mark as intact may have had some too.
        var probe = new DirectoryProbe { HasEntries = metadata.Condition != JournalCondition.Intact || names.Any(JournalFiles.IsSnapshot) };
        try
        {
            foreach (var name in names.Where(JournalFiles.IsSegment).TakeWhile(_ => !probe.HasEntries))
                probe.ScanSegment(disk, name);
        }
        catch (IOException)
        {
            // Opening the directory will report the error. Until then, the directory must not be mistaken for an empty one.
            probe.HasEntries = true;
        }

        return probe;
    }

    /// <summary>Reads all segments, and returns whether an Available group has entries, but last ran without a peer that has a disk.</summary>
    /// <exception cref="IOException">A segment cannot be read.</exception>
    public static bool IsSoleCopy(IDisk disk)
    {
        var probe = new DirectoryProbe { _readsAllBatches = true };
        foreach (var name in disk.ListFiles().Where(JournalFiles.IsSegment).Order(StringComparer.Ordinal))
            probe.ScanSegment(disk, name);
        return probe.HasEntries && !probe._hasKnownPeers;
    }

    void IJournalReplayTarget.Append(LogIndex index, Term term, ReadOnlySpan<byte> bytes, ReadOnlySpan<byte> lengthPrefixedBytes, int position) =>
        HasEntries = true;

    void IJournalReplayTarget.StartAfterSnapshot(LogCursor cursor) => HasEntries = true;

    void IJournalReplayTarget.Truncate(LogIndex fromIndex)
    {
    }

    void IJournalReplayTarget.SetLineage(UniqueId? lineage, bool hasHadRustPeer)
    {
    }

    void IJournalReplayTarget.SetKnownPeers(IReadOnlyList<PeerId> peers) => _hasKnownPeers = peers.Count > 0;

    void IJournalReplayTarget.SetWatermarks(IReadOnlyList<DurableWatermark> watermarks)
    {
    }

    private void ScanSegment(IDisk disk, string name)
    {
        using var file = disk.OpenFile(name);
        var bytes = new byte[Math.Clamp(file.Length, JournalBlock.Size, Array.MaxLength)];
        file.Read(0, bytes);
        if (!SegmentHeader.TryRead(bytes.AsSpan(0, JournalBlock.Size), out var header))
            throw new JournalDamagedException($"the header of {name} is invalid");
        var reader = new SegmentReader(bytes, header);
        while ((_readsAllBatches || !HasEntries) && reader.TryRead(out var batch, out var body))
        {
            HasTerm |= !batch.Term.IsZero;
            if (!JournalBatch.TryReplay(body, this))
                throw new JournalFormatException($"batch {batch.Number} of {name}");
        }

        // A valid batch after an unreadable batch means corruption, which must not be mistaken for an empty log.
        HasEntries = HasEntries || reader.HasLaterBatch();
    }
}
