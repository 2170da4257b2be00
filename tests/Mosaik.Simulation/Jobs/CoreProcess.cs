using Mosaik.Jobs.Protocol;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Jobs;

/// <summary>A process of <see cref="CoresWorld"/>. Each has its own settings, as different releases would.</summary>
internal sealed class CoreProcess : IJobProcess
{
    private readonly CoresWorld _world;
    private readonly int _index;
    private readonly JobSessionCore _session;
    private readonly TimeSpan _startedAt;
    private readonly double _clockRate;
    private readonly HashSet<byte[]> _answered = [];
    private TimeSpan _stalledUntil = TimeSpan.MinValue, _isolatedUntil, _wakeAt;
    private int _applied, _awaited = int.MaxValue;
    private bool _isFetching;

    public CoreProcess(CoresWorld world, int index)
    {
        var random = world.Random;
        (_world, _index, _startedAt, _clockRate, Concurrency) = (world, index, world.Loop.Now, random.Pick(0.95, 1, 1.05), random.Pick(1, 2, 8));
        var admission = new Admission(random.Pick(6000, 1 << 20), JobLimits.DelayMs, world.Ledger.Groups);
        _session = new JobSessionCore(random.NextUInt64(), new($"p{index}", TimeSpan.FromSeconds(random.Pick(3, 4)), TimeSpan.FromSeconds(3), admission));
        _session.Install(world.NewTable(), Now);
        foreach (var group in world.Ledger.Groups)
            _session.AddWorker(new LocalWorker(new Offer(group, Concurrency, MaxCrashes: 3)));
    }

    public int Concurrency { get; }

    public bool HasEnded { get; set; }

    public int OpenCalls { get; private set; }

    public bool IsStalled => _world.Loop.Now <= _stalledUntil;

    public bool IsConnected => _world.Loop.Now >= _isolatedUntil;

    private TimeSpan Now => (_world.Loop.Now - _startedAt) * _clockRate;

    private TimeSpan Latency => _world.Random.Milliseconds(1, 30);

    public override string ToString() => $"p{_index}";

    public void EnqueueSome() => After(default, () =>
    {
        for (var i = _world.Random.Pick(1, 2, 8); i > 0; i--, OpenCalls++)
        {
            var job = _world.Ledger.Plan(this);
            var body = JobBody.Encode([.. BitConverter.GetBytes(job.Index), .. new byte[job.Padding]], job.Id, job.Key);
            _session.Submit(new Call(job) { Job = new NewJob(body, (long)job.Delay.TotalMilliseconds, null) }, Now);
        }
    });

    public void Propose(long at) => After(Latency, () => _session.Submit(
        new JobRequest { Job = new NewJob(JobBody.Encode(BitConverter.GetBytes((int)(-at / 1000)), key: "recurring"), 0, new Occurrence("recurring", "", at)) }, Now));

    public void Stop() => After(default, () => _session.Workers.ToList().ForEach(static worker => worker.IsStopping = true));

    public void Interrupt(TimeSpan duration, bool isStall)
    {
        if (isStall && !IsStalled)
            _stalledUntil = _world.Loop.Now + duration;
        else
            _isolatedUntil = _world.Loop.Now + duration;
    }

    public void OnAppended()
    {
        if (!_isFetching)
            WhenConnected(Fetch);
        _isFetching = true;
    }

    /// <summary>Runs an input when the process is not stalled, and then carries out the session's effects.</summary>
    private void After(TimeSpan delay, Action action) => _world.After(delay, () =>
    {
        if (HasEnded)
            return;
        if (_world.Loop.Now < _stalledUntil)
        {
            After(_stalledUntil - _world.Loop.Now, action);
            return;
        }

        action();
        if (!HasEnded)
            Step();
    });

    private void WhenConnected(Action action) => After(IsConnected ? Latency : _isolatedUntil - _world.Loop.Now + Latency, action);

    private void Fetch()
    {
        _isFetching = false;
        if (_world.Random.OneIn(_world.Log.Count - _applied > 10 ? 2 : 60))
        {
            // The chunks are read after later commands have been applied.
            var (pieces, index) = (_world.Table.Save(), _world.Log.Count);
            _isFetching = true;
            WhenConnected(() =>
            {
                _session.Install(_world.NewTable().Load(new(pieces)), Now);
                (_applied, _isFetching) = (index, false);
                OnApplied();
            });
            return;
        }

        // A replica that lags sees old assignments before it sees that they have expired.
        for (var end = Math.Min(_world.Log.Count, _applied + _world.Random.Pick(2, 1000)); _applied < end; _applied++)
            _session.Apply(_world.Log[_applied].Command, _world.Log[_applied].Time, Now);
        OnApplied();
    }

    private void OnApplied()
    {
        _world.Ledger.Check(_applied == 0 || CoresWorld.DigestOf(_session.Table) == _world.Log[_applied - 1].Digest, "replicas agree", this);
        if (_applied < _world.Log.Count)
            OnAppended();
        if (_applied < _awaited)
            return;
        _awaited = int.MaxValue;
        _session.OnExecuted(Now);
    }

    private void Step()
    {
        var deadline = _session.Advance(Now, _world.Leader == this);
        var (effects, ledger) = (_session.Effects, _world.Ledger);
        foreach (var attempt in effects.Settled)
        {
            if (attempt is { IsAccepted: true, Settlement.Outcome: Outcome.Completed, Execution: Run run })
                ledger.OnConfirmed(run);
        }

        foreach (var attempt in effects.Canceled)
        {
            ledger.Check(ledger.HadFaults || !attempt.IsLost, "a healthy process keeps its jobs", this);
            if (!_world.Random.OneIn(4))
                After(Latency, () => Finish(attempt, Outcome.Returned));
        }

        effects.Started.ForEach(Start);
        foreach (var call in effects.Answered.OfType<Call>())
            (call.Planned.IsEnqueued, OpenCalls) = (call.Result == JobReply.Unknown ? null : call.Result == JobReply.Accepted, OpenCalls - 1);
        _answered.UnionWith(effects.Answered.Select(static request => request.Job.Body));
        effects.Clear();
        if (_session.Workers.Count == 0)
        {
            ledger.Check(ledger.HadFaults || _world.Table.Holders.All(holder => holder.Presence.Node != ToString()), "a shutdown returns its jobs", this);
            _world.Remove(this);
            return;
        }

        if (_session.NextCommandAt <= Now)
            Send(_session.TakeCommand(Now));
        var next = Math.Min(_session.NextCommandAt.Ticks, deadline.Ticks);
        var wait = (TimeSpan.FromTicks(Math.Clamp(next - Now.Ticks, 0, TimeSpan.TicksPerSecond)) / _clockRate) + TimeSpan.FromMilliseconds(1);
        if (_wakeAt > _world.Loop.Now && _wakeAt <= _world.Loop.Now + wait + TimeSpan.FromMilliseconds(1))
            return;
        _wakeAt = _world.Loop.Now + wait;
        After(wait, static () => { });
    }

    private void Send(JobCommand command)
    {
        // An expiration that is retried after a failover may arrive after its holder has renewed the lease.
        if (command.Expirations is not [] && _world.Ledger.HadFaults && _world.Random.OneIn(2))
            Interrupt(_world.Random.Milliseconds(100, 3000), isStall: false);

        // What reaches the log is either the delayed first attempt or a retry.
        WhenConnected(() => Commit(command.Number.Number % 2 == 0 ? command : Resend(), command));
    }

    private JobCommand Resend()
    {
        var command = _session.RebuildCommand();
        _world.Ledger.Check(!command.Jobs.Any(job => _answered.Contains(job.Body)), "a failed request is not resent", this);
        return command;
    }

    private void Commit(JobCommand command, JobCommand firstAttempt)
    {
        _world.Loop.Record(_index, "sends", command.Number.Number);
        _awaited = _world.Append(command);
        if (!_world.Random.OneIn(20))
            return;
        _world.Loop.Faults.Count(FaultKind.Duplicate);
        _world.After(_world.Random.Milliseconds(0, _world.Random.Pick(10, 5000)), () => _world.Append(firstAttempt));
    }

    private void Start(LocalAttempt attempt)
    {
        var (held, random) = (attempt.Assignment, _world.Random);
        var run = new Run(this, held.Group, _world.Ledger.Find(BitConverter.ToInt32(new JobBody(held.Job.Body).Payload)), held.Job.Number, held.Token, () => attempt.IsLost);
        attempt.Execution = run;
        _world.Loop.Record(_index, "starts", (ulong)held.Job.Number);
        _world.Ledger.OnStarted(run);
        var number = held.Job.CountAttempts() + 1;
        var outcome = random.OneIn(20) ? Outcome.Declined : number > run.Job.Failures ? Outcome.Completed : number < JobLedger.MaxAttempts ? Outcome.Retry : Outcome.Dead;
        if (_world.Ledger.Crashes(run))
            After(default, () => _world.Crash(this));
        else
            After(random.Milliseconds(0, random.OneIn(15) ? 7000 : 100), () => Finish(attempt, outcome));
    }

    private void Finish(LocalAttempt attempt, Outcome outcome)
    {
        if (attempt is not { Worker: not null, Execution: Run run })
            return;
        _world.Ledger.OnEnded(run, outcome == Outcome.Completed);
        _session.Settle(attempt, outcome, outcome == Outcome.Returned ? default : _world.Random.Milliseconds(0, 300));
        _session.OnHandlerReturned(attempt);
    }

    private sealed class Call(PlannedJob planned) : JobRequest
    {
        public PlannedJob Planned => planned;
    }
}
