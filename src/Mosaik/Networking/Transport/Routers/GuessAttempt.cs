using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Mosaik.Networking.Protocol.Routers;
using Mosaik.Quic;
using Mosaik.Waiting;

namespace Mosaik.Networking.Transport.Routers;

/// <summary>
/// One attempt to guess a port, at either end (docs/protocol/routers.md#port-guessing). The end behind a router that gives each destination
/// another port opens many; the other one writes to ports of that router until it hits one of them.
/// </summary>
/// <param name="endpoint">Sends guesses, and takes over the port that is hit.</param>
/// <param name="local">The address at which ports are opened.</param>
/// <param name="options">Clock, scheduler and sockets.</param>
internal sealed class GuessAttempt(QuicEndpoint endpoint, IPAddress local, TransportOptions options)
{
    private const int KnockLength = 17, GuessesPerSecond = 2000, MaxGuessesAtOnce = 64, Confirmations = 20;

    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan ConfirmationPause = TimeSpan.FromMilliseconds(100);

    /// <summary>After the last guess, for the answer to it.</summary>
    private static readonly TimeSpan Afterwards = TimeSpan.FromSeconds(1);

    private readonly Signal _wake = new(options.Scheduler, options.TimeProvider);
    private Awaited? _awaited;
    private Hit? _hit;

    /// <summary>The first byte of a datagram; none is one of QUIC or STUN.</summary>
    private enum Knock : byte
    {
        Opening = 0x3c,
        Guess = 0x3d,
        Found = 0x3e,
    }

    /// <summary>Datagrams that have taken a place in the table of this node's router.</summary>
    public int Sent { get; private set; }

    /// <summary>Takes what has come to the node's own port and is no QUIC. On any thread; quick.</summary>
    public void OnReceived(IPEndPoint from, ReadOnlySpan<byte> datagram) => OnReceived(from, datagram, port: null);

    /// <summary>Opens ports and waits for a guess to hit one, which is the endpoint's way to the peer from then on.</summary>
    /// <param name="connection">To the peer, through a relay. The peer closes it when it has found the way, or gives up.</param>
    /// <param name="stream">Of the offers.</param>
    /// <param name="peer">Where the peer is.</param>
    /// <param name="found">Gets the address of the peer.</param>
    /// <param name="stop">Ends it.</param>
    public async Task OpenAsync(QuicConnection connection, QuicStream stream, IPEndPoint peer, Action<IPEndPoint> found, CancellationToken stop)
    {
        Volatile.Write(ref _awaited, new Awaited(peer.Address, Write(connection, Knock.Guess), AtOwnPort: false));
        var confirmation = Write(connection, Knock.Found);
        var ports = OpenPorts(peer, Write(connection, Knock.Opening));
        try
        {
            await stream.WriteAsync(new byte[1], stop).ConfigureAwait(false);
            while (Volatile.Read(ref _hit) is null && connection.CloseInfo is null)
                await _wake.WaitAsync(ConfirmationPause, stop).ConfigureAwait(false);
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
            await _wake.WaitAsync(ConfirmationPause, stop).ConfigureAwait(false);
        }
    }

    /// <summary>Writes to ports of the peer's router, once the peer has opened its own, until it answers from one.</summary>
    /// <param name="connection">To the peer, through a relay.</param>
    /// <param name="stream">Of the offers.</param>
    /// <param name="peer">What the peer has said.</param>
    /// <param name="found">Gets the address of the peer.</param>
    /// <param name="stop">Ends it.</param>
    public async Task GuessAsync(QuicConnection connection, QuicStream stream, GuessOffer peer, Action<IPEndPoint> found, CancellationToken stop)
    {
        Volatile.Write(ref _awaited, new Awaited(peer.View.Address.Address, Write(connection, Knock.Found), AtOwnPort: true));
        var (guess, clock) = (Write(connection, Knock.Guess), options.TimeProvider);
        if (await stream.ReadAsync(new byte[1], stop).ConfigureAwait(false) == 0)
            return;
        var begin = clock.GetTimestamp();
        while (Sent < GuessOffer.Guesses && Volatile.Read(ref _hit) is null && connection.CloseInfo is null)
        {
            var due = (int)((clock.GetElapsedTime(begin) + Tick).TotalSeconds * GuessesPerSecond);
            for (due = Math.Min(Math.Min(due, Sent + MaxGuessesAtOnce), GuessOffer.Guesses); Sent < due; Sent++)
                endpoint.SendForeignDatagram(peer.Guess(Sent), guess);
            await _wake.WaitAsync(Sent < GuessOffer.Guesses ? Tick : Afterwards, stop).ConfigureAwait(false);
        }

        if (Volatile.Read(ref _hit) is { } hit)
            found(hit.From);
    }

    /// <summary>Only the two ends know it, and one kind tells nothing of another.</summary>
    private static byte[] Write(QuicConnection connection, Knock kind)
    {
        var knock = new byte[KnockLength];
        knock[0] = (byte)kind;
        connection.ExportKeyingMaterial("mosaik port guessing"u8, [(byte)kind], knock.AsSpan(1));
        return knock;
    }

    /// <summary>What each sends opens a port of the router for the peer.</summary>
    private List<IDatagramSocket> OpenPorts(IPEndPoint peer, byte[] knock)
    {
        var ports = new List<IDatagramSocket>(GuessOffer.Ports);
        try
        {
            for (; Sent < GuessOffer.Ports; Sent++)
            {
                var at = new IPEndPoint(local, 0);
                var port = options.SocketFactory?.Invoke(at) ?? new SparePort(at);
                ports.Add(port);
                port.Start(new Listener(this, port.LocalEndPoint));
                port.Send(new OutgoingDatagrams(knock, knock.Length, peer, Ecn.NotEct));
            }
        }
        catch (SocketException)
        {
            // The process may open no more. It gets half of them back at once, and the rest has its smaller chance.
            ports[(ports.Count / 2)..].ForEach(static port => port.Dispose());
            ports = ports[..(ports.Count / 2)];
        }

        return ports;
    }

    private void OnReceived(IPEndPoint from, ReadOnlySpan<byte> datagram, IPEndPoint? port)
    {
        if (Volatile.Read(ref _awaited) is { } awaited && awaited.AtOwnPort == (port is null) && from.Address.Equals(awaited.From)
            && CryptographicOperations.FixedTimeEquals(datagram, awaited.Knock) && Interlocked.CompareExchange(ref _hit, new Hit(from, port), null) is null)
        {
            _wake.Set();
        }
    }

    private sealed record Awaited(IPAddress From, byte[] Knock, bool AtOwnPort);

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
            // One port of hundreds.
        }
    }
}
