using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Collections.Splits;

/// <summary>The merge of one member, and the winning log to which a test commits commands in any order.</summary>
internal sealed class MergeFixture(Func<CollectionCore> createCore)
{
    public const ulong LocalTerm = 7;

    public static readonly PeerId Self = SecretKey.FromText("member").PeerId;
    public static readonly PeerId Other = SecretKey.FromText("other").PeerId;

    private static readonly Term RemoteTerm = new(9);

    private readonly CausalHistory _history = CausalHistory.FromFirstEntry(LogCursor.Zero);
    private readonly List<LogEntry> _log = [];
    private Merge? _merge;

    public CollectionCore State { get; } = createCore();

    public IEnumerable<byte[]> Commands => _log.Select(static entry => entry.Bytes.ToArray());

    public Merge Merge => _merge ?? throw new InvalidOperationException("The merge has not started.");

    /// <summary>Starts the merge of a local log that forks from the winning log.</summary>
    /// <param name="commands">The local commands after the fork point.</param>
    /// <param name="fork">How many entries the logs share.</param>
    /// <param name="compacted">How many of the local commands exist only in a snapshot.</param>
    /// <param name="hasIds">False if a Rust member has led the local log.</param>
    /// <param name="hasRemoteLog">False if the leader no longer has its entries.</param>
    public void Start(byte[][] commands, int fork = 0, int compacted = 0, bool hasIds = true, bool hasRemoteLog = true)
    {
        var core = createCore();
        var history = CausalHistory.FromFirstEntry(LogCursor.Zero);
        List<LogEntry> log = [.. _log.Take(fork), .. commands.Select(static c => new LogEntry(new Term(LocalTerm), c))];
        List<CollectionState> states = [CollectionState.Empty];
        foreach (var entry in log)
        {
            history.Terms.Advance(new LogCursor(entry.Term, new LogIndex((ulong)states.Count)));
            Apply(core, history, entry.Bytes.ToArray());
            states.Add(core.Freeze((ulong)states.Count));
        }

        var scope = new MergeScope(history, null, hasIds ? _history : null, null, new LogIndex((ulong)fork), null);
        var retained = new RetainedRange(states[fork + compacted], log[(fork + compacted)..]);
        var replay = new MergeReplay(core, scope, [retained], hasRemoteLog ? new LogSuffix((ulong)fork, _log[fork..]) : null);
        _merge = Merge.Create(createCore(), Self, scope, replay);
        _ = _merge.ComputeChanges(states[^1], State.FreezeItems(), null).Sum();
    }

    /// <summary>A marker of another member, about the first entry of a term.</summary>
    public byte[] Marker(MergeMarkerKind kind, ulong term = LocalTerm) => new MergeMarker(kind, Other, new(new EntryId(term, 1))).Encode(State);

    /// <summary>The command with which another member merges a write to a single value, after the marker with its version.</summary>
    public byte[][] Merged(EntryId write, byte[] command) =>
        [new MergeMarker(MergeMarkerKind.Versions, Other, new()) { Versions = [new(0, [write])] }.Encode(State), MergeMarker.AppendMergeTag(command)];

    /// <summary>Commits an application's command of this member, with its prerequisites.</summary>
    public void Write(byte[] command) => Commit([.. ((KeyedMerge)Merge).BuildPrerequisites(command, State.Freeze(0)), command]);

    public void Commit(params IEnumerable<byte[]> commands)
    {
        foreach (var command in commands)
        {
            _log.Add(new LogEntry(RemoteTerm, command));
            _history.Terms.Advance(new LogCursor(RemoteTerm, new LogIndex((ulong)_log.Count)));
            if (Apply(State, _history, command) is { } marker)
                _merge?.OnMarker(marker, _history.MergedEntries);
            else
                _merge?.OnCommand(command, _history.Terms.Last, State.FreezeItems(), isLedByRust: false);
        }
    }

    /// <summary>Commits all remaining proposals, and returns the number of items.</summary>
    public int Finish()
    {
        for (var minute = 1; !Merge.IsFinished; minute++)
        {
            if (minute > 8)
                throw new InvalidOperationException("The merge does not finish.");
            var commands = Merge.GetNextCommands(TimeSpan.FromMinutes(minute), 0);
            Commit(commands);
            if (commands.Count > 0)
                Merge.OnProposalCompleted(isCommitted: true);
        }

        return State.Count;
    }

    private static MergeMarker? Apply(CollectionCore core, CausalHistory history, byte[] command)
    {
        var marker = core.Apply(command) is { } request ? MergeMarker.FromSnapshotRequest(request, command) : null;
        if (marker is not null)
            history.OnMarker(marker, history.Terms.Last.Index.Value);
        return marker;
    }
}
