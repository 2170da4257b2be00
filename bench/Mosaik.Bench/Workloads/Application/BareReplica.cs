using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Mosaik.Bench.Contracts;
using Mosaik.FileSystem.Driver;

namespace Mosaik.Bench.Workloads.Application;

/// <summary>
/// The floor of a consensus round, with one thread per process. The first process sends 1 KB to the other two, all three write and fsync
/// one block, and the first process waits for one acknowledgement.
/// </summary>
internal sealed class BareReplica : INodeRole
{
    private const int BlockBytes = 4096, BlockCount = 1024, PayloadBytes = 1024;

    private readonly DiskFolder _folder = new();
    private readonly Socket _socket = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp) { ReceiveTimeout = 10_000 };
    private readonly byte[] _block = new byte[BlockBytes];
    private readonly SystemFile _file;
    private IPEndPoint[] _members = [];
    private long _round;

    public BareReplica()
    {
        var path = Path.Combine(_folder.Path, "log");
        File.WriteAllBytes(path, []);
        _file = new SystemFile(path, FileAccess.Write);
        for (var i = 0; i < BlockCount; i++)
            _file.Write(i * BlockBytes, _block);
        _file.Flush();
    }

    public Task<NodeReady> StartAsync(NodeStart start)
    {
        _members = [.. start.Key.Split(' ').Select(IPEndPoint.Parse)];
        _socket.Bind(IPEndPoint.Parse(start.Address));
        return Task.FromResult(new NodeReady(start.Address, ""));
    }

    public Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        var (latencies, meter, watch) = (new Latencies(), new ResourceMeter(), Stopwatch.StartNew());
        if (_members[0].Equals(_socket.LocalEndPoint))
            Lead(watch, measure.WindowSeconds, latencies);
        else
            Follow();
        var summary = latencies.Summary();
        return Task.FromResult(new MeasureResult(summary.Samples, watch.Elapsed.TotalSeconds, meter.Stop(), summary));
    }

    public ValueTask DisposeAsync()
    {
        _socket.Dispose();
        _file.Dispose();
        _folder.Dispose();
        return default;
    }

    private void Lead(Stopwatch watch, double seconds, Latencies latencies)
    {
        while (watch.Elapsed.TotalSeconds < seconds)
        {
            var start = Stopwatch.GetTimestamp();
            BitConverter.TryWriteBytes(_block, _round + 1);
            Broadcast(PayloadBytes);
            Persist();
            do
                _socket.Receive(_block);
            while (BitConverter.ToInt64(_block) != _round);
            latencies.Record(start);
        }

        Broadcast(length: 1); // a short datagram ends the measurement
    }

    private void Follow()
    {
        while (_socket.Receive(_block) == PayloadBytes)
        {
            // A follower that has fallen behind covers several rounds with one fsync, as a real log does.
            if (_socket.Available > 0)
                continue;
            Persist();
            _socket.SendTo(_block.AsSpan(0, sizeof(long)), _members[0]);
        }
    }

    private void Broadcast(int length)
    {
        foreach (var follower in _members.AsSpan(1))
            _socket.SendTo(_block.AsSpan(0, length), follower);
    }

    private void Persist()
    {
        _file.Write(++_round % BlockCount * BlockBytes, _block);
        _file.Flush();
    }
}
