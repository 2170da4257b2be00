using System.Net;
using dotnet_etcd;
using Etcdserverpb;
using Google.Protobuf;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Peers.Messaging;

namespace Mosaik.Bench.Peers.Consensus;

/// <summary>
/// A client of etcd's leader: puts or linearizable gets of 64 bytes under 256 keys. The three servers are started by bench/peers.sh.
/// </summary>
public sealed class EtcdClientRole : ConsensusMember
{
    private const int Keys = 256;
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(50);

    private readonly ByteString[] _keys =
        [.. Enumerable.Range(0, Keys).Select(static i => ByteString.CopyFromUtf8($"key-{i:D3}"))];

    private EtcdClient? _client;
    private int _next;

    protected override double ExternalCpuSeconds() => Brokers.CpuSeconds("etcd");

    protected override async Task OpenAsync(IPEndPoint localEndPoint, IPEndPoint[] all)
    {
        _client = await ConnectToLeaderAsync(Plan.IsOnDisk ? Brokers.EtcdDiskPorts : null);
        foreach (var key in Plan.IsRead ? _keys : [])
            await _client.PutAsync(new PutRequest { Key = key, Value = ByteString.CopyFrom(new byte[Plan.Size]) });
    }

    protected override Task WaitForLeadershipAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    protected override async ValueTask ExecuteAsync(ReadOnlyMemory<byte> command)
    {
        var key = _keys[Interlocked.Increment(ref _next) & (Keys - 1)];
        // The client is set by OpenAsync.
        if (!Plan.IsRead)
            await _client!.PutAsync(new PutRequest { Key = key, Value = UnsafeByteOperations.UnsafeWrap(command) });
        else if ((await _client!.GetAsync(new RangeRequest { Key = key })).Count == 0)
            throw new InvalidDataException("A key is missing.");
    }

    protected override bool IsLossOfLeadership(Exception failure) => failure is Grpc.Core.RpcException;

    protected override ValueTask CloseAsync()
    {
        _client?.Dispose();
        return ValueTask.CompletedTask;
    }

    internal static EtcdClient Connect(int port) => new(
        $"http://127.0.0.1:{port}", configureChannelOptions: static o => o.Credentials = Grpc.Core.ChannelCredentials.Insecure);

    /// <summary>Returns whether the server is the leader, or null if it does not respond.</summary>
    internal static async Task<bool?> IsLeaderAsync(int port)
    {
        using var client = Connect(port);
        try
        {
            var status = await client.StatusAsync(new StatusRequest(), deadline: DateTime.UtcNow + ResponseTimeout);
            return status.Leader == status.Header.MemberId;
        }
        catch (Exception failure) when (failure is Grpc.Core.RpcException or OperationCanceledException)
        {
            return null; // the client reports an expired deadline with either exception
        }
    }

    /// <summary>Connects to the leader, which avoids the extra hop through a follower.</summary>
    internal static async Task<EtcdClient> ConnectToLeaderAsync(IReadOnlyList<int>? ports = null)
    {
        while (true)
        {
            foreach (var port in ports ?? Brokers.EtcdPorts)
            {
                if (await IsLeaderAsync(port) == true)
                    return Connect(port);
            }

            await Task.Delay(RetryDelay);
        }
    }
}
