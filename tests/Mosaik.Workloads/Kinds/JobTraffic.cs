using Mosaik.Jobs;
using Mosaik.Workloads.Generation;
using Mosaik.Workloads.Running;

namespace Mosaik.Workloads.Kinds;

/// <summary>Jobs of a work queue. A call succeeds when a worker has run its job.</summary>
internal sealed class JobTraffic(string name, Choices choices, Surroundings surroundings) : ITraffic
{
    // A worker must survive the fault.
    private readonly int _workers = Math.Max(surroundings.Fault is null ? 1 : 2, choices.Pick(surroundings.Nodes, 1 + choices.Below(surroundings.Nodes)));
    private readonly int _concurrency = choices.Pick(1, 4, 16);
    private readonly double _durationMs = choices.Pick(0, 1, 10) * surroundings.RoundTripMs;
    private readonly double _retriedShare = choices.Pick(0, 0, 0, 0.05);

    public Load Load { get; } = Load.Draw(choices, surroundings, hasKeys: choices.Chance(0.3));

    public string Description => $"workers on the last {_workers} nodes, concurrency {_concurrency}; a job needs {_durationMs} ms, and {_retriedShare:0%} fail once";

    public async Task<Application> StartAsync(Cluster cluster)
    {
        var replicas = await cluster.OpenAsync(node => node.Jobs.WorkQueue<int>(name));
        var runs = new int[Load.Calls.Count];
        var completions = Load.Calls.Select(static _ => new TaskCompletionSource<string>()).ToArray();
        var options = new WorkerOptions { Concurrency = _concurrency, RetryDelay = TimeSpan.FromMilliseconds(100) };
        foreach (var replica in replicas.TakeLast(_workers))
            cluster.RunInBackground(() => replica.Handle.ProcessAsync(RunAsync, options), replica.Node);
        return new(EnqueueAsync, () => Task.FromResult($"runs {runs.Sum()}"));

        async Task<string> EnqueueAsync(Call call)
        {
            await replicas[call.Node].Handle.EnqueueAsync(call.Number, Load.Keys == 0 ? null : new JobOptions { Key = $"{call.Key}" });
            return await completions[call.Number].Task;
        }

        async Task RunAsync(Job<int> job, CancellationToken cancellationToken)
        {
            await cluster.DelayAsync(_durationMs, cancellationToken);
            if (++runs[job.Value] == 1 && Load.Calls[job.Value].Fraction < _retriedShare)
                throw new InvalidDataException("The first attempt fails.");
            completions[job.Value].TrySetResult($"{job.Value}");
        }
    }
}
