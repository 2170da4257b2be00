using Mosaik.FileSystem;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Primitives;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>Checks whether a group's directory contains data. The check changes no files, and stops at the first log entry.</summary>
internal sealed class FolderProbe : IJournalReader
{
    private FolderProbe()
    {
    }

    /// <summary>Whether the journal records a nonzero Raft term.</summary>
    public bool HasTerm { get; private set; }

    /// <summary>Whether the member has ever stored a log entry. Also true if the directory cannot be read.</summary>
    public bool HasEntries { get; private set; }

    public static FolderProbe Of(IDisk disk, GroupFile metadata)
    {
        var names = disk.List();
        var probe = new FolderProbe { HasEntries = metadata.Condition != FolderCondition.Intact || names.Any(JournalFiles.IsSnapshot) };
        try
        {
            foreach (var name in names.Where(JournalFiles.IsSegment).TakeWhile(_ => !probe.HasEntries))
                probe.Scan(disk, name);
        }
        catch (IOException)
        {
            // Opening the directory will report the error. Until then, the directory must not be mistaken for an empty one.
            probe.HasEntries = true;
        }

        return probe;
    }

    void IJournalReader.Append(LogIndex index, Term term, ReadOnlySpan<byte> bytes, ReadOnlySpan<byte> encoded, int position) => HasEntries = true;

    void IJournalReader.StartAfterSnapshot(LogCursor cursor) => HasEntries = true;

    void IJournalReader.Truncate(LogIndex at)
    {
    }

    void IJournalReader.Lineage(UniqueId? lineage, bool isMixed)
    {
    }

    void IJournalReader.KnownPeers(IReadOnlyList<PeerId> peers)
    {
    }

    void IJournalReader.Watermarks(IReadOnlyList<DurableWatermark> marks)
    {
    }

    private void Scan(IDisk disk, string name)
    {
        using var file = disk.OpenFile(name);
        var bytes = new byte[Math.Clamp(file.Length, JournalBlock.Size, Array.MaxLength)];
        file.Read(0, bytes);
        if (!SegmentHeader.TryRead(bytes.AsSpan(0, JournalBlock.Size), out var header))
            throw new JournalDamagedException($"the header of {name} is invalid");
        var reader = new SegmentReader(bytes, header);
        while (!HasEntries && reader.TryRead(out var batch, out var body))
        {
            HasTerm |= !batch.Term.IsZero;
            if (!JournalBatch.TryRead(body, this))
                throw new JournalFormatException($"batch {batch.Number} of {name}");
        }

        HasEntries = HasEntries || reader.HasLaterBatch();
    }
}
