using System.Diagnostics;
using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Bench.Workloads.Groups;

/// <summary>
/// A node in benchmark R6, which reports its peak memory. The first node leads a group with a large state and submits the requested number
/// of commands. The late joiner joins when its measurement starts.
/// </summary>
internal sealed class StateMember(bool joinsLate) : INodeRole
{
    private const int BatchSize = 4096;
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(55);

    private readonly Random _random = new(1);
    private Network? _network;
    private Group<ulong, Unit, long>? _group;
    private int _megabytes;

    /// <summary>Requests that the leader submit <paramref name="commands"/> commands, or that the late joiner join.</summary>
    public static MeasureRequest Feed(long commands) => new(0, 1, commands);

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        var localEndPoint = IPEndPoint.Parse(start.Address);
        _megabytes = start.Concurrency;
        _network = await Network.StartAsync("bench", new NetworkOptions
        {
            SecretKey = KeyOf(localEndPoint),
            BindAddresses = [localEndPoint],
            Relay = RelayMode.Disabled,
        });
        if (joinsLate)
        {
            var other = IPEndPoint.Parse(start.Key);
            await _network.SyncWithAsync(new EndpointAddress(KeyOf(other).PeerId, new TransportAddress.Ip(other)));
        }
        else
        {
            await JoinAsync(_network);
        }

        return new NodeReady(start.Address, "");
    }

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        var meter = new ResourceMeter();
        var start = Stopwatch.GetTimestamp();
        if (joinsLate)
            await JoinAsync(_network!); // set by StartAsync
        for (var left = joinsLate ? 0 : measure.MaxBytes; left > 0; left -= BatchSize)
            await _group!.FeedManyAsync(Next((int)Math.Min(left, BatchSize))); // set by JoinAsync
        var group = _group!;
        await group.When.Committed().Reaches(group.LogPosition.Index);
        return new MeasureResult((long)group.Committed.Value, Stopwatch.GetElapsedTime(start).TotalSeconds, meter.Stop(), null);
    }

    public async ValueTask DisposeAsync()
    {
        if (_group is not null)
            await _group.DisposeAsync();
        if (_network is not null)
            await _network.DisposeAsync();
    }

    private static SecretKey KeyOf(IPEndPoint address) => SecretKey.FromText($"bench {address}");

    private async Task JoinAsync(Network network)
    {
        _group = network.Groups.Join(GroupKey.FromSecret("bench"), new BlockMachine(_megabytes));
        await _group.When.Online().WaitAsync().AsTask().WaitAsync(WaitTimeout);
    }

    private ulong[] Next(int count)
    {
        var commands = new ulong[count];
        foreach (ref var command in commands.AsSpan())
            command = (ulong)_random.NextInt64();
        return commands;
    }
}
