using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Mosaik.Quic;

namespace Mosaik.Bench.LossyLinks;

/// <summary>A bulk transfer that saturates one stream to the given port, over either QUIC with default settings or the kernel's TCP.</summary>
internal sealed class Transfer(bool isQuic, CongestionControl control, int port)
{
    private const int TcpCongestion = 13;
    private static readonly string[] Alpn = ["bench"];
    private static readonly byte[] Data = new byte[64 * 1024];

    private long _received;

    public int Port => port;

    /// <summary>Bytes that the receiver has read.</summary>
    public long Received => Volatile.Read(ref _received);

    /// <summary>Runs until the transfer fails or is cancelled.</summary>
    public Task RunAsync(CancellationToken stop) => isQuic ? RunQuicAsync(stop) : RunTcpAsync(stop);

    private async Task RunQuicAsync(CancellationToken stop)
    {
        await using var receiver = Bind(port);
        await using var sender = Bind(0);
        var connection = await sender.ConnectAsync(new IPEndPoint(Forwarder.RemoteAddress, port), receiver.PublicKey, Alpn, stop);
        var stream = await connection.OpenStreamAsync(QuicStreamDirection.Unidirectional, stop);
        await stream.WriteAsync(Data.AsMemory(0, 1), stop);
        var incoming = await (await receiver.AcceptAsync(stop)).AcceptStreamAsync(QuicStreamDirection.Unidirectional, stop);
        await PumpAsync(() => stream.WriteAsync(Data, stop), buffer => incoming.ReadAsync(buffer, stop));
    }

    private async Task RunTcpAsync(CancellationToken stop)
    {
        using var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(new IPEndPoint(Forwarder.LocalAddress, port));
        listener.Listen();
        using var sender = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { LingerState = new(true, 0) };
        sender.SetRawSocketOption((int)ProtocolType.Tcp, TcpCongestion, Encoding.ASCII.GetBytes(control == CongestionControl.Bbr ? "bbr" : "cubic"));
        await sender.ConnectAsync(new IPEndPoint(Forwarder.RemoteAddress, port), stop);
        using var receiver = await listener.AcceptAsync(stop);
        await PumpAsync(async () => await sender.SendAsync(Data, stop), buffer => receiver.ReceiveAsync(buffer, stop));
    }

    private async Task PumpAsync(Func<ValueTask> write, Func<Memory<byte>, ValueTask<int>> read)
    {
        await await Task.WhenAny(WriteAsync(), ReadAsync());

        async Task WriteAsync()
        {
            while (true)
                await write();
        }

        async Task ReadAsync()
        {
            var buffer = new byte[Data.Length];
            while (await read(buffer) is > 0 and var count)
                Interlocked.Add(ref _received, count);
            throw new EndOfStreamException();
        }
    }

    private QuicEndpoint Bind(int at) => QuicEndpoint.Bind(new QuicOptions
    {
        IdentitySeed = RandomNumberGenerator.GetBytes(QuicOptions.KeyLength),
        AcceptedAlpn = Alpn,
        BindEndPoints = [new IPEndPoint(Forwarder.LocalAddress, at)],
        CongestionControl = control,
    });
}
