using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Mosaik.Networking.Protocol.Routers;
using Mosaik.Quic;
using Mosaik.Waiting;

namespace Mosaik.Networking.Transport.Routers;

/// <summary>
/// One side of a port guessing attempt (docs/protocol/routers.md#port-guessing). The side behind a symmetric NAT opens many ports, and the
/// other side probes that NAT's ports until it hits one.
/// </summary>
/// <param name="endpoint">The QUIC endpoint, which sends the guesses or adopts the port that was hit.</param>
/// <param name="local">The local address on which ports are opened.</param>
/// <param name="options">Provides the clock, the scheduler and the socket factory.</param>
internal sealed class GuessAttempt(QuicEndpoint endpoint, IPAddress local, TransportOptions options)
{
    private const int ProbeLength = 17, GuessesPerSecond = 2000, MaxGuessesPerTick = 64, Confirmations = 20;

    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan ConfirmationInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>The time to wait for a response after the last guess.</summary>
    private static readonly TimeSpan FinalResponseTimeout = TimeSpan.FromSeconds(1);

    private readonly Signal _wake = new(options.Scheduler, options.TimeProvider);
    private ExpectedProbe? _expected;
    private Hit? _hit;

    /// <summary>The first byte of a probe. The values do not collide with QUIC or STUN.</summary>
    private enum PunchProbe : byte
    {
        Opening = 0x3c,
        Guess = 0x3d,
        Found = 0x3e,
    }

    /// <summary>The number of sent datagrams that created an entry in the local NAT's table.</summary>
    public int Sent { get; private set; }

    /// <summary>Handles a non-QUIC datagram on the node's main port. Thread-safe and non-blocking.</summary>
    public void OnReceived(IPEndPoint from, ReadOnlySpan<byte> datagram) => OnReceived(from, datagram, port: null);

    /// <summary>Opens ports and waits for a guess to hit one. The endpoint then uses that port to reach the peer.</summary>
    /// <param name="connection">The relayed connection to the peer. The peer closes it when it finds a path or gives up.</param>
    /// <param name="stream">The stream on which the offers were exchanged.</param>
    /// <param name="peer">The peer's external address.</param>
    /// <param name="found">Receives the peer's direct address on success.</param>
    /// <param name="stop">Cancels the attempt.</param>
    public async Task OpenAsync(QuicConnection connection, QuicStream stream, IPEndPoint peer, Action<IPEndPoint> found, CancellationToken stop)
    {
        Volatile.Write(ref _expected, new ExpectedProbe(peer.Address, CreateProbe(connection, PunchProbe.Guess), AtMainPort: false));
        var confirmation = CreateProbe(connection, PunchProbe.Found);
        var ports = OpenPorts(peer, CreateProbe(connection, PunchProbe.Opening));
        try
        {
            await stream.WriteAsync(new byte[1], stop).ConfigureAwait(false);
            while (Volatile.Read(ref _hit) is null && connection.CloseInfo is null)
                await _wake.WaitAsync(ConfirmationInterval, stop).ConfigureAwait(false);
        }
        finally
        {
            ports.ForEach(static port => port.Dispose());
        }

        if (Volatile.Read(ref _hit) is not { Port: { } hitPort, From: var from })
            return;
        endpoint.OpenSideSocket(hitPort, from);
        found(from);
        for (var i = 0; i < Confirmations && connection.CloseInfo is null; i++)
        {
            endpoint.SendForeignDatagram(from, confirmation);
            await _wake.WaitAsync(ConfirmationInterval, stop).ConfigureAwait(false);
        }
    }

    /// <summary>Waits until the peer has opened its ports, and then probes the peer's NAT until the peer responds.</summary>
    /// <param name="connection">The relayed connection to the peer.</param>
    /// <param name="stream">The stream on which the offers were exchanged.</param>
    /// <param name="peer">The peer's offer.</param>
    /// <param name="found">Receives the peer's direct address on success.</param>
    /// <param name="stop">Cancels the attempt.</param>
    public async Task GuessAsync(QuicConnection connection, QuicStream stream, GuessOffer peer, Action<IPEndPoint> found, CancellationToken stop)
    {
        Volatile.Write(ref _expected, new ExpectedProbe(peer.Observation.Address.Address, CreateProbe(connection, PunchProbe.Found), AtMainPort: true));
        var (guess, clock) = (CreateProbe(connection, PunchProbe.Guess), options.TimeProvider);
        if (await stream.ReadAsync(new byte[1], stop).ConfigureAwait(false) == 0)
            return;
        var begin = clock.GetTimestamp();
        while (Sent < GuessOffer.Guesses && Volatile.Read(ref _hit) is null && connection.CloseInfo is null)
        {
            var due = (int)((clock.GetElapsedTime(begin) + Tick).TotalSeconds * GuessesPerSecond);
            for (due = Math.Min(Math.Min(due, Sent + MaxGuessesPerTick), GuessOffer.Guesses); Sent < due; Sent++)
                endpoint.SendForeignDatagram(peer.Guess(Sent), guess);
            await _wake.WaitAsync(Sent < GuessOffer.Guesses ? Tick : FinalResponseTimeout, stop).ConfigureAwait(false);
        }

        if (Volatile.Read(ref _hit) is { } hit)
            found(hit.From);
    }

    /// <summary>
    /// Derives a probe's bytes from the TLS exporter. Only the two peers can compute them, and observing one kind of probe does not reveal
    /// the other kinds.
    /// </summary>
    private static byte[] CreateProbe(QuicConnection connection, PunchProbe kind)
    {
        var probe = new byte[ProbeLength];
        probe[0] = (byte)kind;
        connection.ExportKeyingMaterial("mosaik port guessing"u8, [(byte)kind], probe.AsSpan(1));
        return probe;
    }

    /// <summary>Opens the sockets and sends one datagram from each, which creates a NAT mapping for the peer.</summary>
    private List<IDatagramSocket> OpenPorts(IPEndPoint peer, byte[] probe)
    {
        var ports = new List<IDatagramSocket>(GuessOffer.Ports);
        try
        {
            for (; Sent < GuessOffer.Ports; Sent++)
            {
                var bindAddress = new IPEndPoint(local, 0);
                var port = options.SocketFactory?.Invoke(bindAddress) ?? new ProbeSocket(bindAddress);
                ports.Add(port);
                port.Start(new Listener(this, port.LocalEndPoint));
                port.Send(new OutgoingDatagrams(probe, probe.Length, peer, Ecn.NotEct));
            }
        }
        catch (SocketException)
        {
            // The process is out of sockets. Release half of them immediately, and continue with a lower chance of success.
            ports[(ports.Count / 2)..].ForEach(static port => port.Dispose());
            ports = ports[..(ports.Count / 2)];
        }

        return ports;
    }

    private void OnReceived(IPEndPoint from, ReadOnlySpan<byte> datagram, IPEndPoint? port)
    {
        if (Volatile.Read(ref _expected) is { } expected && expected.AtMainPort == (port is null) && from.Address.Equals(expected.From)
            && CryptographicOperations.FixedTimeEquals(datagram, expected.Payload) && Interlocked.CompareExchange(ref _hit, new Hit(from, port), null) is null)
        {
            _wake.Set();
        }
    }

    private sealed record ExpectedProbe(IPAddress From, byte[] Payload, bool AtMainPort);

    private sealed record Hit(IPEndPoint From, IPEndPoint? Port);

    private sealed class Listener(GuessAttempt attempt, IPEndPoint port) : IDatagramReceiver
    {
        public void OnReceived(ReceivedDatagrams datagrams)
        {
            attempt.OnReceived(datagrams.Remote, datagrams.Buffer.AsSpan(0, datagrams.Length), port);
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
