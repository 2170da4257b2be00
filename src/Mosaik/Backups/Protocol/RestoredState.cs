using System.Runtime.InteropServices;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Backups.Protocol;

/// <summary>
/// Loads a backup (a snapshot and the log entries after it) into an empty state machine. Entries are applied as they arrive, so the log is
/// never in memory as a whole. The backup's voters no longer exist, so every voter set is replaced by the restoring member. Only two settings
/// of the Raft configuration are kept: the feature level (the state machine's version), and whether the group is sealed (read-only).
/// </summary>
/// <param name="machine">The state machine.</param>
/// <param name="snapshotStore">Loads snapshots. If it is null, the group retains its whole log, which is collected in <see cref="Log"/> instead.</param>
/// <param name="voters">The restoring member, and the voter count of the restored group.</param>
/// <param name="maxFeatureLevel">The highest feature level that the state machine supports.</param>
internal sealed class RestoredState(IRaftMachine machine, ISnapshotStore? snapshotStore, VoterSet voters, int maxFeatureLevel)
{
    private const int MaxBatchSize = 4096;

    private readonly List<ReadOnlyMemory<byte>> _batch = [];

    /// <summary>The last entry that the state machine has applied.</summary>
    public LogCursor AppliedPosition { get; private set; }

    /// <summary>The entries that the Raft core still has to apply.</summary>
    public List<LogEntry> Log { get; } = [];

    /// <summary>The index after which <see cref="Apply"/> ignores entries. The state machine must support snapshots.</summary>
    public ulong LastIndex { get; set; } = ulong.MaxValue;

    /// <summary>Whether a network with another name has written the backup.</summary>
    public bool IsCopy { get; set; }

    public Term LastTerm => Log is [.., var last] ? last.Term : AppliedPosition.Term;

    /// <summary>The Raft configuration entry that makes the restoring member the only voter. It also holds the two settings that are kept.</summary>
    public ConfigEntry RecoveryEntry { get; private set; } = new(ConfigChangeKind.Rebuild, voters.Members[0], voters);

    /// <summary>Loads a snapshot, and releases each chunk as soon as the state machine has read it.</summary>
    public void Load(SnapshotName name, SnapshotManifest manifest, List<byte[]> chunks)
    {
        SetFeatureLevelAndSeal(manifest.FeatureLevel, manifest.IsSealed);
        AppliedPosition = new LogCursor(manifest.Term, new LogIndex(name.Index));
        if (snapshotStore is null)
            throw new BackupException(BackupProblem.Mismatch, "the backup contains a snapshot, but this state machine cannot load snapshots");
        snapshotStore.Restore(EnumerateAndRelease(), AppliedPosition);
        machine.OnSnapshotLoaded(AppliedPosition);

        // The first chunk is kept, because a collection reads that chunk again after the others.
        IEnumerable<ReadOnlyMemory<byte>> EnumerateAndRelease()
        {
            for (var i = 0; i < chunks.Count; i++)
            {
                yield return chunks[i];
                if (i > 0)
                    chunks[i] = [];
            }
        }
    }

    public void Apply(List<LogEntry> entries)
    {
        var term = AppliedPosition.Term;
        foreach (var entry in entries.Take(int.CreateSaturating(LastIndex - AppliedPosition.Index.Value)))
        {
            var isCommand = entry.Bytes.Span is [(byte)EntryKind.Command, ..];
            if (!isCommand || entry.Term != term || _batch.Count == MaxBatchSize)
                ApplyBatch(term);
            term = entry.Term;
            var bytes = ConfigEntry.IsConfigEntry(entry.Bytes.Span) ? ReplaceVoters(entry.Bytes.Span).Encode() : entry.Bytes;
            if (snapshotStore is null)
                Log.Add(new LogEntry(term, bytes));
            else if (isCommand)
                _batch.Add(bytes[1..]); // without the EntryKind byte
            else
                AppliedPosition = new LogCursor(term, AppliedPosition.Index.Next);
        }

        ApplyBatch(term);
    }

    public void RaiseFeatureLevel(int level) => SetFeatureLevelAndSeal(Math.Max(level, RecoveryEntry.Level), RecoveryEntry.IsSealed);

    private void ApplyBatch(Term term)
    {
        if (_batch.Count == 0)
            return;
        var last = new LogCursor(term, new LogIndex(AppliedPosition.Index.Value + (ulong)_batch.Count));
        var context = new RaftApplyContext(AppliedPosition, last, term, AwaitedRange: null, RecoveryEntry.Level);
        machine.ApplyBatch(CollectionsMarshal.AsSpan(_batch), context);

        // A state machine may collect the values that it copies, so that the Raft log can share their memory. No log is kept here.
        machine.BuiltIn?.CopiedValues?.Clear();
        _batch.Clear();
        AppliedPosition = last;
    }

    /// <summary>Returns the replacement for a configuration entry of the backup, and saves its settings in <see cref="RecoveryEntry"/>.</summary>
    private ConfigEntry ReplaceVoters(ReadOnlySpan<byte> bytes)
    {
        // Only Activate (new feature level) and Seal (read-only) entries have settings to keep. Both contain their own voter count.
        if (!ConfigEntry.TryRead(bytes, voterCount: 0, out var entry) || entry is not { Change: ConfigChangeKind.Activate or ConfigChangeKind.Seal })
            return RecoveryEntry;
        SetFeatureLevelAndSeal(entry.Level, entry.IsSealed);
        return RecoveryEntry with { Change = entry.Change };
    }

    private void SetFeatureLevelAndSeal(int level, bool isSealed) => RecoveryEntry = level <= maxFeatureLevel
        ? RecoveryEntry with { Level = level, IsSealed = isSealed }
        : throw new BackupException(BackupProblem.Mismatch, "the backup uses a feature level that this release does not support; run a later release");
}
