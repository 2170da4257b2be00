using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Mosaik.Networking.Protocol.Routers;
using Mosaik.Quic;
using Mosaik.Waiting;

namespace Mosaik.Networking.Transport.Routers;

/// <summary>
/// One side of an attempt to find a direct path through a symmetric NAT by guessing ports (docs/protocol/routers.md#port-guessing).
/// </summary>
/// <remarks>
/// The two nodes coordinate over a relayed connection, and send each other probes (short non-QUIC datagrams) directly:
/// <para>1. The side behind the symmetric NAT opens many ports, and then writes one byte on the relayed stream.</para>
/// <para>2. The other side sends guesses from its main (QUIC) port to that NAT's ports, until a guess hits an open port.</para>
/// <para>3. The first side confirms the hit. The guessing side closes the relayed connection when it has a path or gives up.</para>
/// </remarks>
internal sealed class PortGuessAttempt(QuicEndpoint endpoint, IPAddress localAddress, TransportOptions options)
{
    private const int ProbeLength = 17, GuessesPerSecond = 2000, MaxGuessesPerTick = 64, MaxConfirmations = 20;

    private static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan ConfirmationInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>The time to wait for a response after the last guess.</summary>
    private static readonly TimeSpan FinalResponseTimeout = TimeSpan.FromSeconds(1);

    private readonly Signal _wake = new(options.Scheduler, options.TimeProvider);
    private ExpectedProbe? _expectedProbe;
    private Hit? _hit;

    /// <summary>
    /// The first byte of a probe: Opening creates a NAT mapping, Guess tries a port, and Found confirms a hit. The values do not collide
    /// with QUIC or STUN.
    /// </summary>
    private enum ProbeKind : byte
    {
        Opening = 0x3c,
        Guess = 0x3d,
        Found = 0x3e,
    }

    /// <summary>The number of sent datagrams that created an entry in the local NAT's table.</summary>
    public int SentCount { get; private set; }

    /// <summary>Handles a non-QUIC datagram on the node's main port. Thread-safe and non-blocking.</summary>
    public void OnReceived(IPEndPoint sender, ReadOnlySpan<byte> datagram) => OnReceived(sender, datagram, openedEndPoint: null);

    /// <summary>Opens ports and waits for a guess to hit one. The endpoint then uses that port to reach the peer.</summary>
    public async Task OpenPortsAndWaitAsync(
        QuicConnection connection, QuicStream stream, IPEndPoint peer, Action<IPEndPoint> onPathFound, CancellationToken cancellationToken)
    {
        Volatile.Write(ref _expectedProbe, new ExpectedProbe(peer.Address, CreateProbe(connection, ProbeKind.Guess), IsOnMainPort: false));
        var confirmation = CreateProbe(connection, ProbeKind.Found);
        var sockets = OpenPorts(peer, CreateProbe(connection, ProbeKind.Opening));
        try
        {
            await stream.WriteAsync(new byte[1], cancellationToken).ConfigureAwait(false);
            while (Volatile.Read(ref _hit) is null && connection.CloseInfo is null)
                await _wake.WaitAsync(ConfirmationInterval, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            sockets.ForEach(static socket => socket.Dispose());
        }

        if (Volatile.Read(ref _hit) is not { OpenedEndPoint: { } hitEndPoint, Sender: var sender })
            return;
        endpoint.OpenSideSocket(hitEndPoint, sender); // reopens the port that was hit, now for QUIC traffic
        onPathFound(sender);
        for (var i = 0; i < MaxConfirmations && connection.CloseInfo is null; i++)
        {
            endpoint.SendForeignDatagram(sender, confirmation); // foreign means non-QUIC
            await _wake.WaitAsync(ConfirmationInterval, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Waits until the peer has opened its ports, and then probes the peer's NAT until the peer responds.</summary>
    public async Task SendGuessesAsync(
        QuicConnection connection, QuicStream stream, PortGuessOffer peer, Action<IPEndPoint> onPathFound, CancellationToken cancellationToken)
    {
        var peerIp = peer.Observation.Address.Address;
        Volatile.Write(ref _expectedProbe, new ExpectedProbe(peerIp, CreateProbe(connection, ProbeKind.Found), IsOnMainPort: true));
        var guess = CreateProbe(connection, ProbeKind.Guess);
        var clock = options.TimeProvider;
        if (await stream.ReadAsync(new byte[1], cancellationToken).ConfigureAwait(false) == 0)
            return;
        var startedAt = clock.GetTimestamp();
        while (SentCount < PortGuessOffer.MaxGuesses && Volatile.Read(ref _hit) is null && connection.CloseInfo is null)
        {
            var dueByEndOfTick = (int)((clock.GetElapsedTime(startedAt) + TickInterval).TotalSeconds * GuessesPerSecond);
            var targetCount = Math.Min(Math.Min(dueByEndOfTick, SentCount + MaxGuessesPerTick), PortGuessOffer.MaxGuesses);
            for (; SentCount < targetCount; SentCount++)
                endpoint.SendForeignDatagram(peer.GetProbeAddress(SentCount), guess);
            var delay = SentCount < PortGuessOffer.MaxGuesses ? TickInterval : FinalResponseTimeout;
            await _wake.WaitAsync(delay, cancellationToken).ConfigureAwait(false);
        }

        if (Volatile.Read(ref _hit) is { } hit)
            onPathFound(hit.Sender);
    }

    /// <summary>
    /// Derives a probe's bytes from the TLS exporter. Only the two peers can compute them, and observing one kind of probe does not reveal
    /// the other kinds.
    /// </summary>
    private static byte[] CreateProbe(QuicConnection connection, ProbeKind kind)
    {
        var probe = new byte[ProbeLength];
        probe[0] = (byte)kind;
        connection.ExportKeyingMaterial("mosaik port guessing"u8, [(byte)kind], probe.AsSpan(1));
        return probe;
    }

    /// <summary>Opens the sockets and sends one datagram from each, which creates a NAT mapping for the peer.</summary>
    private List<IDatagramSocket> OpenPorts(IPEndPoint peer, byte[] probe)
    {
        var sockets = new List<IDatagramSocket>(PortGuessOffer.OpenedPortCount);
        try
        {
            for (; SentCount < PortGuessOffer.OpenedPortCount; SentCount++)
            {
                var bindAddress = new IPEndPoint(localAddress, 0);
                var socket = options.SocketFactory?.Invoke(bindAddress) ?? new ProbeSocket(bindAddress);
                sockets.Add(socket);
                socket.Start(new Listener(this, socket.LocalEndPoint));
                socket.Send(new OutgoingDatagrams(probe, probe.Length, peer, Ecn.NotEct));
            }
        }
        catch (SocketException)
        {
            // The process is out of sockets. Release half of them immediately, and continue with a lower chance of success.
            sockets[(sockets.Count / 2)..].ForEach(static socket => socket.Dispose());
            sockets = sockets[..(sockets.Count / 2)];
        }

        return sockets;
    }

    private void OnReceived(IPEndPoint sender, ReadOnlySpan<byte> datagram, IPEndPoint? openedEndPoint)
    {
        var isOnMainPort = openedEndPoint is null;
        if (Volatile.Read(ref _expectedProbe) is not { } expected || expected.IsOnMainPort != isOnMainPort)
            return;
        if (!sender.Address.Equals(expected.Sender) || !CryptographicOperations.FixedTimeEquals(datagram, expected.Payload))
            return;
        if (Interlocked.CompareExchange(ref _hit, new Hit(sender, openedEndPoint), null) is null) // only the first hit counts
            _wake.Set();
    }

    private sealed record ExpectedProbe(IPAddress Sender, byte[] Payload, bool IsOnMainPort);

    private sealed record Hit(IPEndPoint Sender, IPEndPoint? OpenedEndPoint);

    private sealed class Listener(PortGuessAttempt attempt, IPEndPoint openedEndPoint) : IDatagramReceiver
    {
        public void OnReceived(ReceivedDatagrams datagrams)
        {
            attempt.OnReceived(datagrams.Remote, datagrams.Buffer.AsSpan(0, datagrams.Length), openedEndPoint);
            datagrams.Release();
        }

        public void OnDrained()
        {
        }

        public void OnFailed(Exception exception)
        {
            // Ignored, because hundreds of other ports remain.
        }
    }
}
