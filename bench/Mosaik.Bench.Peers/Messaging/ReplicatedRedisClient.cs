using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Peers.Messaging;

/// <summary>Sends SET and <c>WAIT 2</c> together to a Redis primary with two replicas.</summary>
/// <remarks>WAIT blocks its connection, so a multiplexing client would serialize the callers. Each caller therefore has a connection.</remarks>
public sealed class ReplicatedRedisClient : CacheCallers
{
    private readonly ConcurrentQueue<NetworkStream> _idleConnections = new();

    private static ReadOnlySpan<byte> Confirmation => "+OK\r\n:2\r\n"u8;

    public override async ValueTask DisposeAsync()
    {
        foreach (var connection in _idleConnections)
            await connection.DisposeAsync();
    }

    protected override Task OpenAsync(NodeStart start) => Task.CompletedTask;

    protected override ValueTask<Session?> GetAsync(string key) => throw new NotSupportedException("Replicas do not affect reads. Use the peer 'redis'.");

    protected override async ValueTask SetAsync(string key, Session value)
    {
        ArgumentNullException.ThrowIfNull(key);
        if (!_idleConnections.TryDequeue(out var connection))
        {
            var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
            await socket.ConnectAsync(IPAddress.Loopback, Brokers.ReplicatedRedisPort);
            connection = new NetworkStream(socket, ownsSocket: true);
        }

        var json = JsonSerializer.SerializeToUtf8Bytes(value);
        byte[] request = [.. Encoding.ASCII.GetBytes($"*4\r\n$5\r\nSETEX\r\n${key.Length}\r\n{key}\r\n$3\r\n600\r\n${json.Length}\r\n"), .. json, .. "\r\nWAIT 2 10000\r\n"u8];
        var response = new byte[Confirmation.Length];
        await connection.WriteAsync(request);
        await connection.ReadExactlyAsync(response);
        _idleConnections.Enqueue(connection);
        if (!Confirmation.SequenceEqual(response))
            throw new InvalidDataException($"Two replicas did not confirm a write: {Encoding.ASCII.GetString(response)}");
    }
}
