using System.Diagnostics;
using System.Globalization;
using dotnet_etcd;
using Etcdserverpb;
using Google.Protobuf;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Peers.Messaging;

namespace Mosaik.Bench.Peers.Consensus;

/// <summary>
/// Measures etcd's failover (benchmarks R4 and R7). Kills the leader among the three servers of bench/peers.sh while clients send a put to
/// the others every few milliseconds, and then restarts it with its data.
/// </summary>
public sealed class EtcdFailoverSide(IReadOnlyList<int> ports) : FailoverSide("etcd")
{
    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan PutTimeout = TimeSpan.FromSeconds(2);

    private int _killed = -1;

    private string KilledName => string.Create(CultureInfo.InvariantCulture, $"etcd{ports[_killed] % 10}");

    public override ValueTask StartAsync(RunPlan plan) => ValueTask.CompletedTask;

    public override ValueTask StopAsync() => ValueTask.CompletedTask;

    protected override async Task<TimeSpan> KillLeaderAsync()
    {
        _killed = await FindLeaderAsync();
        var survivors = Enumerable.Range(0, ports.Count).Where(i => i != _killed)
            .Select(i => EtcdClientRole.Connect(ports[i])).ToList();
        var first = new TaskCompletionSource<long>(TaskCreationOptions.RunContinuationsAsynchronously);
        var (killedAt, deadSince) = (0L, long.MaxValue);
        var puts = new List<Task>();
        try
        {
            using var server = Process.GetProcessById(await Brokers.ProcessOfAsync(KilledName));
            for (var i = 0; !first.Task.IsCompleted; i++)
            {
                if (i == 10)
                {
                    killedAt = Stopwatch.GetTimestamp();
                    Fail(server);
                    await Task.Delay(Period);
                    deadSince = Stopwatch.GetTimestamp();
                }

                puts.Add(PutAsync(survivors[i % survivors.Count]));
                await Task.WhenAny(first.Task, Task.Delay(Period));
            }

            server.Kill();
            await server.WaitForExitAsync(); // peers.sh does not start a server whose process still exists
            return Stopwatch.GetElapsedTime(killedAt, await first.Task);
        }
        finally
        {
            await Task.WhenAll(puts);
            survivors.ForEach(static c => c.Dispose());
        }

        // Only a put that started after the kill proves that there is a new leader.
        async Task PutAsync(EtcdClient client)
        {
            var start = Stopwatch.GetTimestamp();
            try
            {
                var key = ByteString.CopyFromUtf8("failover");
                await client.PutAsync(new PutRequest { Key = key, Value = key }, deadline: DateTime.UtcNow + PutTimeout);
                if (start > deadSince)
                    first.TrySetResult(Stopwatch.GetTimestamp());
            }
            catch (Exception failure) when (failure is Grpc.Core.RpcException or OperationCanceledException)
            {
                // There was no leader, or the deadline expired.
            }
        }
    }

    protected override async Task RestoreAsync()
    {
        await Brokers.StartAsync(KilledName);
        await FindLeaderAsync();
    }

    /// <summary>Waits until all servers respond, and returns the leader's index.</summary>
    private async Task<int> FindLeaderAsync()
    {
        var stopwatch = Stopwatch.StartNew();
        while (stopwatch.Elapsed < TimeSpan.FromSeconds(30))
        {
            var leads = await Task.WhenAll(ports.Select(EtcdClientRole.IsLeaderAsync));
            if (Array.TrueForAll(leads, static l => l is not null) && Array.FindIndex(leads, static l => l == true) is >= 0 and var leader)
                return leader;
            await Task.Delay(Period);
        }

        throw new TimeoutException("etcd has no leader");
    }
}
