using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Groups;

/// <summary>Repeatedly awaits every condition of one member. A wait must complete if and only if its condition is met.</summary>
internal sealed class ConditionMonitor
{
    private readonly GroupsWorld _world;
    private readonly Membership _member;
    private readonly List<Wait> _waits = [];
    private CancellationToken _leadership = new(canceled: true);
    private bool _isOver;

    public ConditionMonitor(GroupsWorld world, Membership member)
    {
        (_world, _member) = (world, member);
        var when = Group.When;
        Track("a leader is known", when.LeaderElected, () => () => Group.Leader is not null);
        PeerId? leader = null;
        Track(
            "another leader", when.LeaderChanged, () =>
            {
                var before = leader = Group.Leader;
                return () => Group.Leader is { } now && now != before;
            },
            reported => reported != leader);
        Track("leads", when.IsLeader, () => Group.IsLeader);
        Track("is the leader", () => when.LeaderIs(member.Node.Id), () => Group.Leader == member.Node.Id);
        Track("does not lead", when.IsFollower, () => !Group.IsLeader && Group.State != GroupState.Terminated);
        Track("online", when.Online, () => Group.IsOnline);
        Track("offline", when.Offline, () => !Group.IsOnline);
        Track("authorized", when.Authorized);
        Track("roster complete", when.RosterComplete);
        TrackIndex("committed more", () => when.Committed().Advanced(), start => Group.Committed > start);
        TrackIndex("committed something else", () => when.Committed().Changed(), start => Group.Committed != start);
        TrackIndex(
            "committed five more", () => when.Committed().Reaches(new LogIndex(Group.Committed.Value + 5)),
            start => Group.Committed.Value >= start.Value + 5);
        Track("log changed", () => when.Log().Changed(), () =>
        {
            var before = Group.LogPosition;
            return () => Group.LogPosition != before;
        });
        Track("log truncated", () => when.Log().Reverted(), () =>
        {
            var before = Group.LogPosition.Index;
            return () => Group.LogPosition.Index < before;
        });
        Track("bonds changed", Group.Bonds.Changed);
        Track("two bonds", () => Group.Bonds.WhenAny(static bonds => bonds.Count >= 2), () => Group.Bonds.Count >= 2);
        Add(new Wait("committed less", _ =>
        {
            // A rebuilt journal is the ground truth for a rollback.
            var before = _member.Rebuilds;
            var reverted = when.Committed().Reverted();
            return (() => _member.Rebuilds > before, () => reverted.WaitAsync().AsTask());
        })
        { IsMonotonic = true });
    }

    private Group<Note, Question, Answer> Group => _member.Handle;

    /// <summary>Called a few times per second while the member runs.</summary>
    public void Check()
    {
        foreach (var wait in _waits)
        {
            if (wait.Task.IsCompleted)
                wait.Begin(this);
            else if (wait.WasMet)
                _world.Fail("progress", $"{_member} goes on waiting: {wait.What}{(wait.IsInverted ? ", no more" : "")}");
            wait.WasMet = wait.IsMet();
        }

        if (Group.IsLeader)
        {
            var token = Group.LeadershipToken;
            if (token.IsCancellationRequested)
                _world.Fail("one-leader", $"{_member} leads, and its token is cancelled");
            else if (token != _leadership && !_leadership.IsCancellationRequested)
                _world.Fail("one-leader", $"{_member} leads again, and the token of before is not cancelled");
            _leadership = token;
        }
        else if (!_leadership.IsCancellationRequested)
        {
            _world.Fail("one-leader", $"{_member} does not lead any more, and its token is not cancelled");
        }
    }

    /// <summary>Checks that every wait completes after the group has terminated.</summary>
    public async Task EndAsync()
    {
        _isOver = true;
        foreach (var wait in _waits)
            await _world.ExpectAsync(wait.Task, 1, "RE-4", $"the wait of {_member} for '{wait.What}' has ended");
        if (!_leadership.IsCancellationRequested)
            _world.Fail("one-leader", $"{_member} has ended, and its leadership token is not cancelled");

        // A wait that starts after termination must complete immediately.
        await _world.ExpectAsync(Group.When.Offline().WaitAsync().AsTask(), 0.01, "RE-4", $"{_member} is offline");
        foreach (var wait in _waits)
        {
            wait.Begin(this);
            await _world.ExpectAsync(wait.Task, 0.01, "RE-4", $"a late wait of {_member} for '{wait.What}' has ended");
        }
    }

    /// <summary>Monitors a Boolean condition, alternating with its negation.</summary>
    private void Track(string what, Func<GroupCondition> condition, Func<bool>? truth = null) =>
        Add(new Wait(what, isInverted =>
        {
            var made = isInverted ? condition().Not() : condition();
            return (() =>
            {
                if (truth is not null && made.IsMet != (truth() != isInverted))
                    _world.Fail("progress", $"{_member}: '{what}' is {truth()}, and its condition says otherwise");
                return made.IsMet;
            }, () => made.WaitAsync().AsTask());
        })
        { CanInvert = true });

    private void TrackIndex(string what, Func<GroupCondition<LogIndex>> condition, Func<LogIndex, bool> truth) =>
        Track(what, condition, () =>
        {
            var start = Group.Committed;
            return () => truth(start);
        });

    /// <summary>Monitors a condition that signals a change since its creation. Every observed change must be signalled.</summary>
    private void Track<T>(string what, Func<GroupCondition<T>> condition, Func<Func<bool>> begin, Func<T, bool>? isRight = null) =>
        Add(new Wait(what, _ =>
        {
            var truth = begin();
            var made = condition();
            return (IsTrue, WaitAsync);

            bool IsTrue()
            {
                if (truth() && !made.IsMet)
                    _world.Fail("progress", $"{_member}: '{what}' is true, and its condition does not say so");
                return truth();
            }

            async Task WaitAsync()
            {
                var reported = await made;
                if (isRight?.Invoke(reported) == false)
                    _world.Fail("progress", $"{_member} is told '{what}', which is {reported}");
            }
        }));

    private void Add(Wait wait)
    {
        _waits.Add(wait);
        wait.Begin(this);
    }

    private Task RunAsync(Wait wait, Func<Task> body) => _world.Spawn($"'{wait.What}' of {_member}", async () =>
    {
        try
        {
            await body();
            wait.SpuriousWakeups = wait.IsMet() ? 0 : wait.SpuriousWakeups + 1;
            if (wait.SpuriousWakeups > (wait.IsMonotonic ? 0 : Wait.MaxSpuriousWakeups))
                _world.Fail("progress", $"{_member}: the wait for '{wait.What}' ends, and it was not met");
        }
        catch (GroupTerminatedException) when (!_member.IsRunning || _isOver)
        {
            // The wait may fail only if its condition is not met. The exception is a state machine that fails right after a rebuild, which
            // terminates the group before the rollback is published.
            if (wait.IsMet() && !(wait.IsMonotonic && _member.IsBroken))
                _world.Fail("progress", $"{_member} has ended: '{wait.What}' is met, and its wait failed");
        }
    });

    /// <summary>A condition and the current wait for it or its negation.</summary>
    private sealed class Wait(string what, Func<bool, (Func<bool> IsMet, Func<Task> WaitAsync)> make)
    {
        /// <summary>A value may change back before the waiter wakes, but not more than this many times in a row.</summary>
        public const int MaxSpuriousWakeups = 8;

        public string What => what;

        public bool CanInvert { get; init; }

        /// <summary>Whether the condition stays met once it is met.</summary>
        public bool IsMonotonic { get; init; }

        public bool IsInverted { get; private set; } = true;

        public Func<bool> IsMet { get; private set; } = static () => false;

        public Task Task { get; private set; } = Task.CompletedTask;

        /// <summary>Whether the condition was met at the last check.</summary>
        public bool WasMet { get; set; }

        /// <summary>The number of consecutive waits that completed while the condition was not met.</summary>
        public int SpuriousWakeups { get; set; }

        public void Begin(ConditionMonitor owner)
        {
            IsInverted = CanInvert && !IsInverted;
            (IsMet, var waitAsync) = make(IsInverted);
            WasMet = false;
            Task = owner.RunAsync(this, waitAsync);
        }
    }
}
