using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Leaving;

namespace Mosaik.Simulation.Groups;

/// <summary>One process's membership in one group, from joining until termination: its handles, journal and clients.</summary>
internal sealed class Membership
{
    private readonly GroupsWorld _world;
    private readonly List<Group<Note, Question, Answer, Note>> _handles = [];
    private readonly List<Task> _loops = [];
    private readonly Queue<Journal> _replaced = new();
    private readonly HashSet<Note> _reverted = [];
    private readonly List<Journal> _past = [];
    private readonly ConditionMonitor _conditions;
    private readonly bool _hasJoined;
    private readonly TimeSpan _joinedAt;
    private Journal? _superseded; // its successor must load a snapshot before anything else

    public Membership(GroupsWorld world, GroupNode node, SimulatedGroup group, int generation)
    {
        _world = world;
        (Node, Group, Generation) = (node, group, generation);
        _joinedAt = world.Now;
        Journal = null!; // set by CreateJournal during Join
        var options = group.Plan.OptionsOf(node.Index, node.TicketValidator);

        // A member joins while its node runs.
        for (var i = 0; i < group.Plan.Handles; i++)
            _handles.Add(node.Network!.Groups.Join(group.Key, CreateJournal, options));
        _hasJoined = true;
        _conditions = new ConditionMonitor(world, this);
        BondMonitor = new BondMonitor(world, this);
        Spawn("divergences", ReadDivergencesAsync);
        Spawn("bonds", BondMonitor.RunAsync);
        for (var i = 0; i < _handles.Count; i++)
            Spawn($"client {i}", new Client(world, this, _handles[i], group.NextClient()).RunAsync);
        world.Record(node.Index, "joins", group.Plan.Index);
    }

    public GroupNode Node { get; }

    public SimulatedGroup Group { get; }

    public int Generation { get; }

    /// <summary>A handle that stays open for the whole membership.</summary>
    public Group<Note, Question, Answer, Note> Handle => _handles[0];

    public Journal Journal { get; private set; }

    public BondMonitor BondMonitor { get; }

    /// <summary>The number of times that the state machine was rebuilt.</summary>
    public int Rebuilds { get; private set; }

    /// <summary>Whether the member is leaving or has crashed, so that calls may fail.</summary>
    public bool IsStopping { get; private set; }

    /// <summary>Whether the state machine has thrown.</summary>
    public bool IsBroken { get; private set; }

    public bool IsRunning => !IsStopping && !IsBroken;

    /// <summary>Whether the member has been running for more than a second.</summary>
    public bool IsSettled => IsRunning && _world.Now - _joinedAt > TimeSpan.FromSeconds(1);

    public bool HasCrashed { get; private set; }

    /// <summary>Whether the state machine will throw at the next note.</summary>
    public bool FailsOnNextApply { get; private set; }

    public void ScheduleFailure() => FailsOnNextApply = true;

    public void CancelFailure() => FailsOnNextApply = false;

    /// <summary>Starts a task that must complete when the member terminates.</summary>
    public void Spawn(string what, Func<Task> body) => _loops.Add(_world.Spawn($"{what} of {this}", body));

    /// <summary>Called before the state machine applies a note.</summary>
    public void BeforeApply()
    {
        CheckSnapshotIsLoaded();
        if (!FailsOnNextApply)
            return;
        IsBroken = true;
        throw new BrokenMachineException();
    }

    /// <summary>Called before the state machine loads a snapshot. Returns the journal that the snapshot must extend.</summary>
    public Journal BeforeLoad()
    {
        var previous = _superseded ?? Journal;
        _superseded = null;
        return previous;
    }

    /// <summary>Lets every 16th note use up the time of a step, if the world has backlogs.</summary>
    public void Compute(LogIndex position)
    {
        if (_world is { HasBacklogs: true, IsQuiet: false } && position.Value % 16 == 0 && _handles.Count > 0)
            Node.Processor.Compute(Handle.Options.Consensus.ElectionTimeout / 19);
    }

    /// <summary>Called a few times per second.</summary>
    public void Check()
    {
        CheckSnapshotIsLoaded();
        if (!IsRunning)
            return;
        if (Node.IsPaused)
        {
            BondMonitor.ResetTimers();
            return;
        }

        if (!Group.Plan.IsMajority && Handle.Committed.Value != Journal.Last)
            _world.Fail("state-is-log", $"{this} has committed {Handle.Committed} and applied {Journal.Last}");
        _conditions.Check();
        BondMonitor.Check();
    }

    /// <summary>Checks that acknowledged notes have been applied on this member at their assigned indexes.</summary>
    public void CheckApplied(Submission submission, LogRange range)
    {
        for (var i = 0; i < submission.Notes.Length; i++)
        {
            var index = range.Start.Value + (ulong)i;
            var note = submission.Notes[i];
            if (Journal.At(index) != note && !_past.Exists(journal => journal.At(index) == note))
                _world.Fail("call-outcome", $"{note} is not applied at {index}: {submission}");
        }
    }

    /// <summary>Checks that every kind of call succeeds promptly after the faults have healed.</summary>
    public async Task CheckServiceAsync()
    {
        // Allow two round trips, but no wait for a timer.
        var latency = _world.Plan.MaxLatency.TotalSeconds;
        var seconds = 0.1 + (5 * latency);
        var client = new Client(_world, this, Handle, Group.NextClient());
        await _world.ExpectAsync(
            client.FeedLastAsync(), 0.005 + (Handle.IsLeader ? 0 : 2 * latency), "progress", $"the leader has a note of {this}");
        await _world.ExpectAsync(client.ExecuteLastAsync(), seconds, "progress", $"{this} has executed a note");
        await _world.ExpectAsync(client.ReadLastAsync(), seconds, "progress", $"{this} has an answer of its leader");
    }

    /// <summary>Whether an acknowledged note may be missing, because its rollback was reported or this member has stopped.</summary>
    public bool MayHaveLost(Note note) => !IsRunning || _reverted.Contains(note);

    /// <summary>Starts every kind of call on every handle. Each call must complete by the time the group terminates.</summary>
    public async Task CallAsync()
    {
        foreach (var handle in _handles)
            _loops.Add(new Client(_world, this, handle, Group.NextClient()).CallAllAsync());

        // Return while some calls are in flight.
        await _world.DelayAsync(_world.Plan.MaxLatency * (Generation % 3 / 2.0));
    }

    /// <summary>Closes all handles: the last one leaves the group.</summary>
    public async Task LeaveAsync()
    {
        if (IsRunning)
        {
            IsStopping = true;
            await CallAsync();
        }

        IsStopping = true;
        _world.Record(Node.Index, "leaves", Group.Plan.Index);
        while (_handles.Count > 1)
        {
            var spare = _handles[^1];
            _handles.RemoveAt(_handles.Count - 1);
            await _world.ExpectAsync(
                spare.DisposeAsync().AsTask(), 0.01, "RE-4", $"{this} closes a handle that is not the last");
            await _world.ExpectAsync(
                spare.DisposeAsync().AsTask(), 0.01, "RE-4", $"{this} closes it again, which has no effect");
            await CheckLateCallAsync(spare, isClosed: true);
            if (Handle.State == GroupState.Terminated && !IsBroken)
                _world.Fail("RE-4", $"{this} has ended with a handle that is not the last");
        }

        var leaving = Handle.DisposeAsync().AsTask();
        await _world.ExpectAsync(Task.WhenAny(leaving, WhenHandedOverAsync()), LongestHandoverSeconds, "RE-4", $"{this} hands over its calls and its vote");
        await _world.ExpectAsync(leaving, LongestLeaveSeconds, "RE-4", $"{this} leaves");
        if (Node.Network?.Discovery.Me.Entry.Groups.Contains(Handle.Id) == true && Node.MemberOf(Group) == this)
            _world.Fail("one-bond", $"{this} has left and goes on listing the group");
        await CheckLateCallAsync(Handle, isClosed: true);
        await EndAsync();
    }

    /// <summary>Called before the member's node stops.</summary>
    public void OnNodeStopping(bool isCrash)
    {
        IsStopping = true;
        HasCrashed = isCrash;
    }

    /// <summary>Checks that all waits complete after the node has stopped or the state machine has failed.</summary>
    public async Task EndAsync()
    {
        IsStopping = true;
        await _world.ExpectAsync(Task.WhenAll(_loops), 5, "RE-4", $"everything that waits for {this} has ended");
        await _conditions.EndAsync();
        await BondMonitor.EndAsync();
        if (Handle.State != GroupState.Terminated || Handle.IsOnline || Handle.Leader is not null || Handle.IsLeader
            || Handle.Bonds.Count > 0)
            _world.Fail("RE-4", $"after its end: {Describe()}");
        if ((Handle.Completion.IsFaulted != IsBroken && !(HasCrashed && _world.Plan.HasDisks)) || !Handle.Completion.IsCompleted)
            _world.Fail("RE-4", $"{this} has ended, machine failed: {IsBroken}; its task is {Handle.Completion.Status}");
        CheckRollbacks();
        await _world.ExpectAsync(ReadDivergencesAsync(), 0.01, "RE-4", $"{this} has no more reversals to tell");
        await CheckLateCallAsync(Handle, isClosed: false);
    }

    /// <summary>Checks that every rollback was reported. Call it after the faults have healed.</summary>
    public void CheckRollbacks()
    {
        if (_replaced.Count > 0)
            _world.Fail("commits-stay", $"{this} took back committed notes {_replaced.Count} times without a word");
    }

    /// <inheritdoc/>
    public override string ToString() => $"n{Node.Index}/g{Group.Plan.Index}.{Generation}";

    /// <summary>Describes the member for failure messages.</summary>
    public string Describe() =>
        $"{this} {Handle.State} {(Handle.IsOnline ? "online" : "offline")} leader {_world.NameOf(Handle.Leader)} "
        + $"committed {Handle.Committed} log {Handle.LogPosition} notes {Journal.State.Count} bonds "
        + string.Join(',', Handle.Bonds.Select(b => _world.NameOf(b.PeerId)));

    /// <summary>Draining the calls and changing the voter set take a few round trips. During a fault, half the shutdown timeout is the limit.</summary>
    private double LongestHandoverSeconds =>
        _world.Nodes.All(static node => node.IsStable) ? 1 : (new NetworkOptions().ShutdownTimeout.TotalSeconds / 2) + 0.1;

    /// <summary>Under faults, a leadership transfer may take 1 s in Majority (docs/protocol/groups.md#leadership-transfer), and the departure 0.5 s.</summary>
    private double LongestLeaveSeconds =>
        _world.Nodes.All(static node => node.IsStable) ? 0.45 : Group.Plan.IsMajority ? 1.6 : 1.1;

    private async Task WhenHandedOverAsync() =>
        await Handle.When.Status.WaitAsync(static status => status.Core.Departure == DeparturePhase.Final, CancellationToken.None);

    /// <summary>Checks that a call fails immediately on a disposed handle or a terminated group.</summary>
    private async Task CheckLateCallAsync(Group<Note, Question, Answer, Note> handle, bool isClosed)
    {
        try
        {
            await _world.ExpectAsync(handle.QueryAsync(default).AsTask(), 0.01, "RE-4", $"a late call on {this} has ended");
            _world.Fail("RE-4", $"{this} has ended and answers");
        }
        catch (ObjectDisposedException)
        {
            // Expected.
        }
        catch (GroupTerminatedException) when (!isClosed)
        {
            // The group has terminated, but the handle is still open.
        }
    }

    private Journal CreateJournal()
    {
        if (Journal is { } old)
        {
            if (!_hasJoined)
                return NewJournal(); // for an additional handle; never used

            if (Group.Plan.IsMajority)
            {
                // Only a snapshot justifies a new instance here.
                CheckSnapshotIsLoaded();
                _superseded = old;
                return Journal = NewJournal();
            }

            Rebuilds++;
            _replaced.Enqueue(old);
            _past.Add(old);
            _world.Record(Node.Index, "rebuilds", old.Lines.Count);
        }

        return Journal = NewJournal();

        Journal NewJournal() => Group.Plan.RetainedCommands is null ? new Journal(this) : new Journal.Compared(this);
    }

    private void CheckSnapshotIsLoaded()
    {
        if (_superseded is not null)
            _world.Fail("commits-stay", $"{this} takes back committed notes");
    }

    private async Task ReadDivergencesAsync()
    {
        await foreach (var divergence in Handle.DivergencesAsync())
        {
            for (long i = 0; i < divergence.Missed; i++)
                MarkRolledBack(_replaced.Dequeue(), 0);
            if (!_replaced.TryDequeue(out var old))
            {
                _world.Fail("commits-stay", $"{this} tells of a reversal that never was: {divergence}");
                return;
            }

            Note[] lost = [.. old.Lines.Skip(old.Count(divergence.To.Index.Value)).Select(static line => line.Note)];
            if (divergence.From.Index.Value != old.Last || lost.Length == 0 || !divergence.Lost.SequenceEqual(lost))
            {
                _world.Fail(
                    "commits-stay", $"{this} took back {string.Join(',', lost)} and tells "
                    + $"{divergence.From} to {divergence.To}, " + string.Join(',', divergence.Lost));
            }

            MarkRolledBack(old, divergence.To.Index.Value);
        }
    }

    private void MarkRolledBack(Journal old, ulong kept) =>
        _reverted.UnionWith(old.Lines.Skip(old.Count(kept)).Select(static line => line.Note));
}

/// <summary>The injected failure of a state machine.</summary>
internal sealed class BrokenMachineException() : Exception("the machine is broken");
