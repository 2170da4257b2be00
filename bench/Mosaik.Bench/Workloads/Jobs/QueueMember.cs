using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Jobs;

namespace Mosaik.Bench.Workloads.Jobs;

/// <summary>A replica of a persistent work queue. The leader enqueues JSON jobs and also runs the worker.</summary>
internal sealed class QueueMember : QueueClient
{
    public const string Role = "queue-member";

    // OpenAsync sets these.
    private DiskFolder _folder = null!;
    private Network _network = null!;
    private WorkQueue<string> _queue = null!;
    private string _payload = "";
    private Task _worker = Task.CompletedTask;

    /// <summary>Counts the completions that are committed.</summary>
    protected override long CompletedCount => _queue.GetStatistics().ConsumerGroups.Sum(static group => group.Completed);

    protected override async Task OpenAsync(IPEndPoint localEndPoint, IPEndPoint[] all)
    {
        (_folder, _payload) = (new DiskFolder(), new string('x', Plan.Size - "\"\"".Length));
        _network = await Network.StartAsync("bench", NodeOptions.Create(localEndPoint, all, _folder.Path));
        _queue = _network.Jobs.WorkQueue<string>("bench");
        await _queue.When.RosterComplete();
    }

    protected override async Task WaitForLeadershipAsync(CancellationToken cancellationToken)
    {
        await _queue.When.IsLeader().WaitAsync(cancellationToken);
        _worker = _queue.ProcessAsync(HandleAsync, new() { Concurrency = Plan.InFlight }, cancellationToken);
    }

    protected override async ValueTask EnqueueAsync(ReadOnlyMemory<byte> payload) => await _queue.EnqueueAsync(_payload);

    protected override async ValueTask CloseAsync()
    {
        await _network.DisposeAsync();
        await _worker.WaitAsync(CancellationToken.None);
        _folder.Dispose();
    }

    private Task HandleAsync(Job<string> job, CancellationToken stop)
    {
        OnHandled();
        return Task.CompletedTask;
    }
}
