using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Jobs.Protocol.Schedules;
using Mosaik.Primitives;
using Mosaik.Simulation.Deployments;
using Mosaik.Simulation.Groups;
using Mosaik.Waiting;

namespace Mosaik.Simulation.Jobs;

/// <summary>The application of <see cref="NodesWorld"/>: it enqueues, has a worker in each consumer group, and declares a recurring job.</summary>
internal sealed class NodeProcess : IJobProcess, IAsyncDisposable
{
    private readonly NodesWorld _world;
    private readonly JobPod _pod;
    private readonly NodeProcessor _processor;
    private readonly Task _work;
    private TimeSpan _resumedAt = TimeSpan.MinValue;
    private bool _hasCrashed;

    public NodeProcess(NodesWorld world, JobPod pod, Network network, NodeProcessor processor)
    {
        (_world, _pod, Network, _processor, Concurrency) = (world, pod, network, processor, world.Script.Pick(1, 2, 8));
        Queue = network.Jobs.WorkQueue<Payload>("jobs", new()
        {
            ConsumerGroups = world.Ledger.Groups,
            Role = pod.IsLearner ? GroupRole.Learner : GroupRole.Voter,
            MaxBytes = world.Script.Pick(12_000, 1 << 20),
            Lease = TimeSpan.FromSeconds(world.Script.Pick(5, 7)),
            DeduplicationWindow = TimeSpan.FromDays(1),
            WriteTimeout = TimeSpan.FromSeconds(4),
        });
        var options = new WorkerOptions { Concurrency = Concurrency, MaxAttempts = JobLedger.MaxAttempts, MaxCrashes = 3, RetryDelay = TimeSpan.FromMilliseconds(100) };
        _work = Task.WhenAll(world.Ledger.Groups.Select(group => Queue.ProcessAsync((job, stop) => HandleAsync(group, job, stop), options with { ConsumerGroup = group })));
        if (!world.IsQuiet)
            Queue.DeclareSchedules("jobs", (ScheduleDeclaration.Create("recurring", "*/3 * * * * *"), static at => new Payload((int)-at.ToUnixTimeSeconds(), "")));
    }

    public Network Network { get; }

    public WorkQueue<Payload> Queue { get; }

    public int Concurrency { get; }

    public bool IsStalled => _processor.IsPaused || _world.Now == _resumedAt;

    public override string ToString() => $"n{_pod.Index}";

    public void StopRecurring() => Queue.DeclareSchedules(application: null);

    public void Crash()
    {
        _hasCrashed = true;
        _world.Ledger.OnCrashed(this);
        Network.Abort();
    }

    public async Task StallAsync(TimeSpan duration)
    {
        _processor.Pause();
        await _world.DelayAsync(duration);
        _resumedAt = _world.Now;
        _processor.Resume();
    }

    public async Task EnqueueAsync()
    {
        var job = _world.Ledger.Plan(this);
        try
        {
            job.IsEnqueued = await Queue.EnqueueAsync(new Payload(job.Index, new string('x', job.Padding)), new() { Id = job.Id, Key = job.Key, Delay = job.Delay });
        }
        catch (Exception error) when (error is WorkQueueFullException or GroupOfflineException or ObjectDisposedException || (_hasCrashed && error is MosaikException))
        {
            job.IsEnqueued = error is GroupOfflineException { Outcome: OfflineOutcome.Unknown } ? null : false;
            _world.Ledger.Check(
                _world.Ledger.HadFaults || _world.Ledger.Poison < int.MaxValue || error is WorkQueueFullException || _pod.Process != this, "a deployment fails no call", error);
        }
    }

    public async ValueTask DisposeAsync()
    {
        StopRecurring();
        await Queue.DisposeAsync();
        await Network.DisposeAsync();
        await _work.ConfigureAwait(_hasCrashed ? ConfigureAwaitOptions.SuppressThrowing : ConfigureAwaitOptions.None);
    }

    private async Task HandleAsync(string group, Job<Payload> job, CancellationToken stop)
    {
        if (_hasCrashed)
            throw new OperationCanceledException();
        if (job.Key == NodesWorld.StoredSchedule)
        {
            _world.StoredRuns.Add(job.Value.Index);
            return;
        }

        _world.LatestOccurrence = Math.Max(_world.LatestOccurrence, -1000L * job.Value.Index);
        var (ledger, random, timer) = (_world.Ledger, _world.Script, new Signal(_processor, _processor.Clock));
        var run = new Run(this, group, ledger.Find(job.Value.Index), job.Number, job.FencingToken, () => stop.IsCancellationRequested);
        _world.Record(_pod.Index, "starts", job.Number);
        ledger.OnStarted(run);
        var hasSucceeded = false;
        try
        {
            while (ledger.Crashes(run))
            {
                if (!_world.IsDiskAtRisk && _pod.Process == this)
                    _ = _world.Spawn("a crash by a job", () => _pod.Process == this && !_world.IsDiskAtRisk ? _pod.RestartAsync(crashes: true) : Task.CompletedTask);
                await timer.WaitAsync(TimeSpan.FromMilliseconds(500), stop);
            }

            await timer.WaitAsync(random.Milliseconds(1, random.OneIn(15) ? 9000 : 100), stop);
            hasSucceeded = job.Attempt > run.Job.Failures && !_hasCrashed;
        }
        finally
        {
            ledger.OnEnded(run, hasSucceeded);
        }

        if (!hasSucceeded)
            throw new PlannedException();
        if (random.OneIn(2) && await job.CompleteAsync())
            ledger.OnConfirmed(run);
    }

    /// <summary>Has no stack trace in its text, which is stored in the queue and would make runs depend on the JIT compiler.</summary>
    private sealed class PlannedException : Exception
    {
        public override string ToString() => "a planned failure";
    }
}

internal sealed record Payload(int Index, string Padding);
