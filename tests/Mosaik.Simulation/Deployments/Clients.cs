using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Simulation.Deployments;

/// <summary>The users of the service behind a load balancer: each write goes to a ready pod, and is never retried.</summary>
internal sealed class Clients(DeploymentsWorld world)
{
    private const string Invariant = "a graceful operation does not disturb writes";
    private static readonly TimeSpan LongestPause = TimeSpan.FromSeconds(1);

    private readonly RandomSource _random = world.RandomOf("clients");
    private int _writes;
    private int _pending;

    /// <summary>Whether clients send requests. Waits during which nothing is deployed go without them, which saves CPU time.</summary>
    public bool IsActive { get; set; }

    /// <summary>Whether calls may fail or be slow, because of an outage.</summary>
    public bool ToleratesFailures { get; set; }

    /// <summary>The duration of the slowest call that had to meet the limit.</summary>
    public TimeSpan Slowest { get; private set; }

    public async Task RunAsync()
    {
        while (!world.IsStopping)
        {
            WriteToEachStore();
            await world.DelayAsync(ToleratesFailures ? _random.Milliseconds(200, 1000) : _random.Milliseconds(50, 550));
        }
    }

    /// <summary>Sends requests during the next milliseconds, in which a pod that was told to stop hands over its roles.</summary>
    public void WriteSoon() => _ = world.Spawn("a client", async () =>
    {
        await world.DelayAsync(_random.Milliseconds(0, _random.Pick(5, 20, 100)));
        WriteToEachStore();
    });

    /// <summary>Stops sending requests, and waits for the answers to those that have to meet the limit.</summary>
    public Task PauseAsync()
    {
        IsActive = false;
        return world.UntilAsync(() => _pending == 0, LongestPause.TotalSeconds, Invariant, "all calls are answered");
    }

    /// <summary>Writes through a given replica, and returns the error; null means that the write was acknowledged.</summary>
    public async Task<Exception?> TryWriteAsync(Pod pod, StoreReplica replica)
    {
        var (write, earlier, isMisconfigured) = (++_writes, replica.Store.Acknowledged, pod.IsMisconfigured);
        try
        {
            var position = await replica.WriteAsync(write);
            world.Record(pod.Index, "wrote", write);
            if (isMisconfigured)
                world.FailWithState("a misconfigured replica acknowledges nothing", $"{replica} acknowledges a write without Replicas");

            // A process that has been stopped in the meantime can no longer be read.
            replica.Store.Acknowledge(replica, write, position, pod.IsTerminating || !pod.Replicas.Contains(replica) ? 0 : earlier);
            return null;
        }
        catch (MosaikException error)
        {
            world.Record(pod.Index, "failed to write", write);
            return error;
        }
    }

    private void WriteToEachStore()
    {
        if (!IsActive)
            return;
        Pod[] ready = [.. world.Cluster.Pods.Where(static pod => pod.IsReady)];
        if (ready.Length == 0)
        {
            if (!ToleratesFailures)
                world.FailWithState(Invariant, "no pod is ready");
            return;
        }

        var pod = _random.Pick(ready);
        foreach (var replica in pod.Replicas)
        {
            if (ToleratesFailures || replica.Store.IsInTransition)
                _ = world.Spawn("a client", () => TryWriteAsync(pod, replica));
            else
                pod.Serve(world.Spawn("a client", () => WriteInTimeAsync(pod, replica)));
        }
    }

    private async Task WriteInTimeAsync(Pod pod, StoreReplica replica)
    {
        var began = world.Now;
        _pending++;
        var error = await TryWriteAsync(pod, replica);
        _pending--;
        var took = world.Now - began;
        if (error is not null || took > LongestPause)
            world.FailWithState(Invariant, $"a write to {replica} took {took.TotalSeconds:f3} s: {error?.Message ?? "acknowledged"}");
        Slowest = took > Slowest ? took : Slowest;
    }
}
