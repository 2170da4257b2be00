using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Groups.Backups.Protocol;

/// <summary>
/// Loads a restore point into an empty state machine. Entries are applied as they arrive, so the log is never in memory as a whole. The
/// backup's voters no longer exist, so every voter set is replaced by the restoring member.
/// </summary>
/// <param name="machine">The state machine.</param>
/// <param name="snapshots">Loads snapshots. If it is null, the group retains its whole log, which is collected in <see cref="Log"/> instead.</param>
/// <param name="voters">The restoring member, and the voter count of the restored group.</param>
/// <param name="maxLevel">The highest feature level that the state machine supports.</param>
internal sealed class RestoredState(IRaftMachine machine, ISnapshotStore? snapshots, VoterSet voters, int maxLevel)
{
    private const int MaxRun = 4096;

    private readonly List<ReadOnlyMemory<byte>> _run = [];

    /// <summary>The last entry that the state machine has applied.</summary>
    public LogCursor Applied { get; private set; }

    /// <summary>The entries that the Raft core still has to apply.</summary>
    public List<LogEntry> Log { get; } = [];

    public Term LastTerm => Log is [.., var last] ? last.Term : Applied.Term;

    /// <summary>The entry that makes the restoring member the only voter, with the restored feature level.</summary>
    public ConfigEntry Recovery { get; private set; } = new(ConfigChangeKind.Rebuild, voters.Members[0], voters);

    /// <summary>Loads a snapshot, and releases each chunk as soon as the state machine has read it.</summary>
    public void Load(SnapshotName name, SnapshotManifest manifest, List<byte[]> pieces)
    {
        SetLevel(manifest.Level, manifest.IsSealed);
        Applied = new LogCursor(manifest.Term, new LogIndex(name.Index));
        (snapshots ?? throw new BackupException(BackupProblem.Mismatch, "the backup contains a snapshot, but this state machine cannot load snapshots"))
            .Restore(Release(), Applied);

        // The first chunk is kept, because a collection reads that chunk again after the others.
        IEnumerable<ReadOnlyMemory<byte>> Release()
        {
            for (var i = 0; i < pieces.Count; i++)
            {
                yield return pieces[i];
                if (i > 0)
                    pieces[i] = [];
            }
        }
    }

    public void Apply(List<LogEntry> entries)
    {
        var term = Applied.Term;
        foreach (var entry in entries)
        {
            var isCommand = entry.Bytes.Span is [(byte)EntryKind.Command, ..];
            if (!isCommand || entry.Term != term || _run.Count == MaxRun)
                ApplyRun(term);
            term = entry.Term;
            var bytes = ConfigEntry.IsConfigEntry(entry.Bytes.Span) ? ReplaceVoters(entry.Bytes.Span).Encode() : entry.Bytes;
            if (snapshots is null)
                Log.Add(new LogEntry(term, bytes));
            else if (isCommand)
                _run.Add(bytes[1..]);
            else
                Applied = new LogCursor(term, Applied.Index.Next);
        }

        ApplyRun(term);
    }

    private void ApplyRun(Term term)
    {
        if (_run.Count == 0)
            return;
        var last = new LogCursor(term, new LogIndex(Applied.Index.Value + (ulong)_run.Count));
        machine.ApplyBatch(CollectionsMarshal.AsSpan(_run), new RaftApplyContext(Applied, last, term, null, Recovery.Level));
        machine.LargeState?.CopiedValues.Clear();
        _run.Clear();
        Applied = last;
    }

    private ConfigEntry ReplaceVoters(ReadOnlySpan<byte> bytes)
    {
        // Activate and Seal entries include their voter count, so they can be parsed without knowing the group's original count.
        if (!ConfigEntry.TryRead(bytes, 0, out var entry) || entry is not { Change: ConfigChangeKind.Activate or ConfigChangeKind.Seal })
            return Recovery;
        SetLevel(entry.Level, entry.IsSealed);
        return Recovery with { Change = entry.Change };
    }

    private void SetLevel(int level, bool isSealed) => Recovery = level <= maxLevel
        ? Recovery with { Level = level, IsSealed = isSealed }
        : throw new BackupException(BackupProblem.Mismatch, "the backup uses a feature level that this release does not support; run a later release");
}
