using Mosaik.Jobs.Protocol;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Jobs;

/// <summary>A process of <see cref="ControlWorld"/>. Its handlers fail, enqueue follow-up jobs, ignore cancellation and continue after completing.</summary>
internal sealed class ControlProcess : SessionProcess
{
    private readonly ControlWorld _world;
    private readonly Dictionary<JobRequest, LocalAttempt> _followUps = [];
    private readonly Dictionary<string, int> _starts = [];

    public ControlProcess(ControlWorld world, int index, AdmissionSettings admission)
        : base(world, index, admission, TimeSpan.FromSeconds(world.Random.Pick(3, 4, 100)))
    {
        _world = world;
        Session.AddWorker(new LocalWorker(new WorkerOffer("a", Concurrency, MaxCrashes: 3)));
        Session.AddWorker(new Subscriber(new WorkerOffer("b", Concurrency, MaxCrashes: 3), new("b", ["wanted"], world.Random.Pick(0, 1024), 0)));
    }

    /// <summary>The running handlers, by fencing token.</summary>
    public Dictionary<long, LocalAttempt> Handlers { get; } = [];

    public int CountStarts(string group) => _starts.GetValueOrDefault(group);

    protected override void RunEffects(JobEffects effects)
    {
        effects.AttemptsToStart.ForEach(Start);
        foreach (var attempt in effects.AttemptsToCancel.Where(_ => !_world.Random.OneIn(4)))
            After(Latency, () => Finish(attempt, Outcome.Returned));
        foreach (var request in effects.CompletedRequests)
        {
            if (_followUps.Remove(request, out var attempt))
                After(Latency, () => Finish(attempt, request.Result >= 0 ? Outcome.Completed : Outcome.Returned));
            else if (request.Control?.Batch is { } batch && !_world.Random.OneIn(3))
                _world.OnForwarded(Session.Replica.Receipts.Find(batch.OutboxId));
        }
    }

    private void Start(LocalAttempt attempt)
    {
        var (held, random) = (attempt.Assignment, _world.Random);
        _world.Loop.Record(Index, "starts", (ulong)held.Job.Number);
        _starts[held.Group] = CountStarts(held.Group) + 1;
        Handlers.Add(held.FencingToken, attempt);
        if (held.Group == "a" && new JobBody(held.Job.Body).Payload is [.., 1])
        {
            var followUp = _world.CreateJob(JobOrigin.OwnHandler);
            _followUps.Add(followUp, attempt);
            Submit(followUp);
            return;
        }

        var outcome = random.OneIn(3) ? random.Pick(Outcome.Retry, Outcome.Retry, Outcome.DeadLetter, Outcome.Discarded) : Outcome.Completed;
        if (random.OneIn(4))
            After(Latency, () => Session.Settle(attempt, Outcome.Completed));
        After(random.Milliseconds(0, random.OneIn(held.Job.Number < 100 ? 8 : 100) ? 8000 : 200), () => Finish(attempt, outcome));
    }

    private void Finish(LocalAttempt attempt, Outcome outcome)
    {
        if (!Handlers.Remove(attempt.Assignment.FencingToken))
            return;
        Session.Settle(attempt, outcome, _world.Random.Milliseconds(1, 1500), outcome is Outcome.Completed or Outcome.Returned ? "" : "a planned failure");
        Session.OnHandlerExited(attempt);
    }

    private sealed class Subscriber(WorkerOffer offer, Subscription subscription) : LocalWorker(offer)
    {
        public override Subscription Subscription => subscription;
    }
}
