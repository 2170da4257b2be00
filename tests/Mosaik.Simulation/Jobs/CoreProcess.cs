using Mosaik.Jobs.Protocol;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Jobs;

/// <summary>A process of <see cref="CoresWorld"/>.</summary>
internal sealed class CoreProcess : SessionProcess, IJobProcess
{
    private readonly CoresWorld _world;

    public CoreProcess(CoresWorld world, int index)
        : base(world, index, new AdmissionSettings(world.Random.Pick(6000, 1 << 20), JobLimits.MaxDelayMs, world.Ledger.Groups), TimeSpan.FromSeconds(world.Random.Pick(3, 4)))
    {
        _world = world;
        foreach (var group in world.Ledger.Groups)
            Session.AddWorker(new LocalWorker(new WorkerOffer(group, Concurrency, MaxCrashes: 3)));
    }

    public void EnqueueSome() => After(default, () =>
    {
        for (var i = _world.Random.Pick(1, 2, 8); i > 0; i--)
        {
            var job = _world.Ledger.Plan(this);
            var body = JobBody.Encode([.. BitConverter.GetBytes(job.Index), .. new byte[job.Padding]], job.Id, job.Key);
            SubmitNow(new Call(job) { Job = new NewJob(body, (long)job.Delay.TotalMilliseconds, null) });
        }
    });

    public void Propose(long at) => After(Latency, () => SubmitNow(
        new JobRequest { Job = new NewJob(JobBody.Encode(BitConverter.GetBytes((int)(-at / 1000)), key: "recurring"), 0, new ScheduleOccurrence("recurring", "", at)) }));

    protected override void RunEffects(JobEffects effects)
    {
        foreach (var attempt in effects.SettledAttempts)
        {
            if (attempt is { IsSettlementAccepted: true, Settlement.Outcome: Outcome.Completed, Execution: Run run })
                _world.Ledger.OnConfirmed(run);
        }

        foreach (var attempt in effects.AttemptsToCancel)
        {
            if (!_world.Random.OneIn(4))
                After(Latency, () => Finish(attempt, Outcome.Returned));
        }

        effects.AttemptsToStart.ForEach(Start);
        foreach (var call in effects.CompletedRequests.OfType<Call>())
            call.Planned.IsEnqueued = call.Result == JobReply.Unknown ? null : call.Result == JobReply.Accepted;
    }

    private void Start(LocalAttempt attempt)
    {
        var (held, random) = (attempt.Assignment, _world.Random);
        var run = new Run(this, held.Group, _world.Ledger.Find(BitConverter.ToInt32(new JobBody(held.Job.Body).Payload)), held.Job.Number, held.FencingToken, () => attempt.IsLeaseLost);
        attempt.Execution = run;
        _world.Loop.Record(Index, "starts", (ulong)held.Job.Number);
        _world.Ledger.OnStarted(run);
        var number = held.Job.CountFailedAttempts() + 1;
        var outcome = random.OneIn(20) ? Outcome.Declined : number > run.Job.Failures ? Outcome.Completed : number < JobLedger.MaxAttempts ? Outcome.Retry : Outcome.DeadLetter;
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
        Session.Settle(attempt, outcome, outcome == Outcome.Returned ? default : _world.Random.Milliseconds(0, 300));
        Session.OnHandlerExited(attempt);
    }

    private sealed class Call(PlannedJob planned) : JobRequest
    {
        public PlannedJob Planned => planned;
    }
}
