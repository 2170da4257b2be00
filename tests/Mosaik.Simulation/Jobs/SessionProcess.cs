using Mosaik.Jobs.Protocol;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Jobs;

/// <summary>A process of a <see cref="LogWorld"/>, which drives one session. Each has its own settings, as different releases would.</summary>
internal abstract class SessionProcess
{
    private readonly LogWorld _world;
    private readonly TimeSpan _startedAt;
    private readonly double _clockRate;
    private readonly HashSet<object?> _answered = new(ReferenceEqualityComparer.Instance);
    private TimeSpan _stalledUntil = TimeSpan.MinValue, _isolatedUntil, _wakeAt;
    private int _applied, _awaited = int.MaxValue;
    private bool _isFetching;

    protected SessionProcess(LogWorld world, int index, AdmissionSettings admission, TimeSpan lease)
    {
        var random = world.Random;
        (_world, Index, _startedAt, _clockRate, Concurrency) = (world, index, world.Loop.Now, random.Pick(0.95, 1, 1.05), random.Pick(1, 2, 8));
        Session = new JobSessionCore(random.NextUInt64(), new($"p{index}", lease, TimeSpan.FromSeconds(3), admission));
        Session.InstallReplica(world.NewTable(), Now);
    }

    public JobSessionCore Session { get; }

    /// <summary>Whether the process never leads, and so relies on another process to expire leases and to make delayed jobs ready.</summary>
    public bool IsLearner { get; init; }

    public int Concurrency { get; }

    public bool HasEnded { get; set; }

    public int OpenCalls { get; private set; }

    public bool IsStalled => _world.Loop.Now <= _stalledUntil;

    public bool IsConnected => _world.Loop.Now >= _isolatedUntil;

    protected int Index { get; }

    private TimeSpan Now => (_world.Loop.Now - _startedAt) * _clockRate;

    protected TimeSpan Latency => _world.Random.Milliseconds(1, 30);

    public override string ToString() => $"p{Index}";

    public void Submit(JobRequest request) => After(default, () => SubmitNow(request));

    public void Stop() => After(default, () => Session.Workers.ToList().ForEach(static worker => worker.IsStopping = true));

    public void Interrupt(TimeSpan duration, bool isStall)
    {
        if (isStall && !IsStalled)
            _stalledUntil = _world.Loop.Now + duration;
        else if (_isolatedUntil < _world.Loop.Now + duration)
            _isolatedUntil = _world.Loop.Now + duration;
    }

    public void OnAppended()
    {
        if (!_isFetching)
            WhenConnected(Fetch);
        _isFetching = true;
    }

    protected abstract void RunEffects(JobEffects effects);

    protected void SubmitNow(JobRequest request)
    {
        OpenCalls++;
        Session.Submit(request, Now);
    }

    /// <summary>Runs an input when the process is not stalled, and then carries out the session's effects.</summary>
    protected void After(TimeSpan delay, Action action) => _world.After(delay, () =>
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
                Session.InstallReplica(_world.NewTable().Load(new(pieces)), Now);
                (_applied, _isFetching) = (index, false);
                OnApplied();
            });
            return;
        }

        // A replica that lags sees old assignments before it sees that they have expired.
        for (var end = Math.Min(_world.Log.Count, _applied + _world.Random.Pick(2, 1000)); _applied < end; _applied++)
            Session.Apply(_world.Log[_applied].Command, _world.Log[_applied].Time, Now);
        OnApplied();
    }

    private void OnApplied()
    {
        LogWorld.Check(_applied == 0 || LogWorld.DigestOf(Session.Replica) == _world.Log[_applied - 1].Digest, "replicas agree", this);
        if (_applied < _world.Log.Count)
            OnAppended();
        if (_applied < _awaited)
            return;
        _awaited = int.MaxValue;
        Session.OnExecuted(Now);
    }

    private void Step()
    {
        var deadline = Session.Advance(Now, _world.Leader == this);
        var effects = Session.Effects;
        LogWorld.Check(_world.HadFaults || !effects.AttemptsToCancel.Exists(static attempt => attempt.IsLeaseLost), "a healthy process keeps its jobs", this);
        RunEffects(effects);
        OpenCalls -= effects.CompletedRequests.Count;
        _answered.UnionWith(effects.CompletedRequests.Select(static request => (object?)request.Control ?? request.Job.Body));
        effects.Clear();
        if (Session.Workers.Count == 0)
        {
            LogWorld.Check(_world.HadFaults || _world.Table.Processes.All(holder => holder.Heartbeat.Node != ToString()), "a shutdown returns its jobs", this);
            _world.Remove(this);
            return;
        }

        if (Session.NextCommandAt <= Now)
            Send(Session.TakeCommand(Now));
        var next = Math.Min(Session.NextCommandAt.Ticks, deadline.Ticks);
        var wait = (TimeSpan.FromTicks(Math.Clamp(next - Now.Ticks, 0, TimeSpan.TicksPerSecond)) / _clockRate) + TimeSpan.FromMilliseconds(1);
        if (_wakeAt > _world.Loop.Now && _wakeAt <= _world.Loop.Now + wait + TimeSpan.FromMilliseconds(1))
            return;
        _wakeAt = _world.Loop.Now + wait;
        After(wait, static () => { });
    }

    private void Send(JobCommand command)
    {
        // An expiration that is retried after a failover may arrive after its holder has renewed the lease.
        if (command.Expirations is not [] && _world.HadFaults && _world.Random.OneIn(2))
            Interrupt(_world.Random.Milliseconds(100, 3000), isStall: false);

        // What reaches the log is either the delayed first attempt or a retry.
        WhenConnected(() => Commit(command.Number.Number % 2 == 0 ? command : Resend(), command));
    }

    private JobCommand Resend()
    {
        var command = Session.RebuildCommand();
        LogWorld.Check(!command.Jobs.Any(job => _answered.Contains(job.Body)), "a failed request is not resent", this);
        LogWorld.Check(command.Extension?.Controls.Any(_answered.Contains) != true, "a failed request is not resent", this);
        return command;
    }

    private void Commit(JobCommand command, JobCommand firstAttempt)
    {
        _world.Loop.Record(Index, "sends", command.Number.Number);
        _awaited = _world.Append(command);
        if (!_world.Random.OneIn(20))
            return;
        _world.Loop.Faults.Count(FaultKind.Duplicate);
        _world.After(_world.Random.Milliseconds(0, _world.Random.Pick(10, 5000)), () => _world.Append(firstAttempt));
    }
}
