using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tests.Tables;

/// <summary>
/// Runs the scheduler cores of several nodes against one database core, without tasks or a network. A transaction is polled only when its core
/// says so, which turns a lost wake-up into a stall.
/// </summary>
internal sealed class SchedulerModel
{
    private const int MaxBytes = 1 << 16;

    private static readonly CatalogTable Rows = new("rows", "u8", "json", "Row", []);

    private readonly PriorityQueue<(Node Node, Action Action), (TimeSpan Time, ulong Number)> _events = new();
    private readonly TableCore _database;
    private TableState _state;
    private ulong _number;

    public SchedulerModel(IEnumerable<TimeSpan> roundTrips)
    {
        Nodes = [.. roundTrips.Select(static (roundTrip, i) => new Node((ulong)i + 1, roundTrip))];
        _database = new(TableLimits.Default, isDatabase: true)
        {
            OnRejected = (session, proposal, read, range) =>
            {
                foreach (var node in Nodes)
                    node.Core.OnRejected(session, proposal, read, range, node.RoundTrip, Now);
            },
            OnRetryFinished = (session, proposal) =>
            {
                foreach (var node in Nodes)
                    node.Core.OnRetryFinished(session, proposal);
            },
            OnRetriesApplied = (session, tally, revision) => Nodes.ForEach(node => node.Core.OnRetriesApplied(session, tally, revision)),
        };
        _database.Apply(new TableCommand.Declare(_database.Catalog.Version, [Rows], [], []).Encode(), term: 1, time: 1);
        _state = _database.Freeze();
    }

    internal enum Kind
    {
        Update,
        ReadOnly,
        ReadsRevision, // cannot follow a write of its row in a chain
        Unchainable,
    }

    public List<Node> Nodes { get; }

    public TimeSpan Now { get; private set; }

    public void After(TimeSpan delay, Node node, Action action) => _events.Enqueue((node, action), (Now + delay, _number++));

    public void Start(Call call)
    {
        call.Owner.Core.OnStarted(call);
        Poll(call);
    }

    public static void Finish(Call call)
    {
        if (call.IsFinished)
            return;
        call.IsFinished = true;
        call.Owner.Core.Leave(call);
        call.OnFinished();
    }

    public void Run(TimeSpan until)
    {
        while (Now < until && _events.TryDequeue(out var next, out var due))
        {
            Now = due.Time;
            if (!next.Node.IsDown)
                next.Action();
            Nodes.ForEach(PerformEffects);
        }
    }

    private void PerformEffects(Node node)
    {
        node.Core.Woken.ForEach(call => After(TimeSpan.Zero, node, () => Poll((Call)call)));
        node.Core.Woken.Clear();
        if (node.Core.Marker != TurnMarker.None)
            Send(node, [], node.Core.Marker, _ => node.Core.OnMarkerSent(isApplied: true));
        node.Core.Marker = TurnMarker.None;
    }

    private void Poll(Call call)
    {
        if (call.IsFinished || call.Phase == TransactionPhase.Running)
            return;
        var (node, poll) = (call.Owner, ++call.PollCount);
        if (node.Core.Poll(call, isOnline: true, node.RoundTrip, Now) is { } until)
        {
            if (until != TimeSpan.MaxValue)
                After(until - Now, node, PollUnlessWoken);
            return;
        }

        if (call.Phase == TransactionPhase.Settled)
            Finish(call);
        else if (Attempt(call, pending: null) is var proposal && !node.Core.OnAttempt(call, _state, proposal, hasThrown: false, Now))
            Poll(call);
        else if (proposal.Writes.Length == 0)
            After(node.RoundTrip, node, () => Finish(call));
        else
            Commit(call, proposal);

        void PollUnlessWoken()
        {
            if (poll == call.PollCount)
                Poll(call);
        }
    }

    private Proposal Attempt(Call call, RowOverlay? pending)
    {
        var attempt = new TransactionAttempt(_state, "model", MaxBytes, pending);
        if (attempt.Read(Rows.Id, [call.Key]) is PendingItem row && call.Kind == Kind.ReadsRevision)
            row.ReadRevision();
        if (call.Kind == Kind.Unchainable)
            attempt.AddWrite(TableOutbox.CreateWrite("jobs", _number++, [1]));
        else if (call.Kind != Kind.ReadOnly)
            attempt.AddWrite(Rows.Id, new(WriteKind.Set, [call.Key], TableItem.EncodeContent([call.Key], "1"u8.ToArray())));
        return attempt.Close(pending is null ? call.Conflicts : 0, hasFailed: false);
    }

    private void Commit(Call head, Proposal proposal)
    {
        var core = head.Owner.Core;
        if (proposal.Conflicts == 0)
            core.OnWrite(_state, proposal, Now);
        var round = core.BeginRound(head, _state, proposal, MaxBytes, head.Owner.RoundTrip, Now);
        var runTime = head.RunTime;
        while (round is not null && SchedulerCore.TakeCandidate(round, Now + runTime - head.RunTime) is Call candidate)
        {
            core.Offer(round, Attempt(candidate, round.Chain.Pending), Now);
            runTime += candidate.RunTime;
        }

        var marker = head.Queue is null ? TurnMarker.None : core.EndTurn(head);
        After(runTime, head.Owner, () => Send(head.Owner, round?.Chain.CreateProposals() ?? [proposal], marker, reply =>
        {
            var committed = (round?.Members ?? [head]).TakeWhile((_, i) => TableCore.ReadOutcome(reply, i) is not null).ToList();
            committed.ForEach(static member => Assert.Equal(1, ++((Call)member).CommitCount));
            if (round is not null)
                core.EndRound(round, committed.Count);
            if (committed.Count > 0)
                Finish(head);
            else
                core.OnLost(head, proposal, proposal.Conditions[0].From);
            Poll(head);
        }));
    }

    private void Send(Node node, Proposal[] proposals, TurnMarker marker, Action<byte[]> onReply) => After(node.RoundTrip, node, () =>
    {
        var batch = new TableCommand.BatchWithRanges(new(node.Session, _number++, 0), marker == TurnMarker.None ? proposals : [.. proposals, RetryTally.Encode(marker)]);
        _database.Apply(batch.Encode(), term: 1, time: 1);
        _state = _database.Freeze();
        Nodes.ForEach(other => other.Core.OnStatePublished(Now));
        onReply(_database.Sessions.FindReply(batch.Number) ?? []);
    });

    internal sealed record Node(ulong Session, TimeSpan RoundTrip)
    {
        public SchedulerCore Core { get; } = new(Session, isDatabase: true);

        public bool IsDown { get; set; }
    }

    internal sealed class Call(Node node, Kind kind, byte key, Action onFinished) : ScheduledTransaction(static () => 0)
    {
        public Node Owner => node;

        public Kind Kind => kind;

        public byte Key => key;

        public Action OnFinished => onFinished;

        public TimeSpan RunTime { get; init; }

        public bool IsFinished { get; set; }

        public int PollCount { get; set; }

        public int CommitCount { get; set; }
    }
}
