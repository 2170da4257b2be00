using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Mosaik.Quic;
using Mosaik.Relay.Driver;
using Mosaik.Relay.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Networking.Transport.Relay;

/// <summary>
/// Asks relays from which address the datagrams of this node come, by STUN (RFC 8489) or by QUIC: a router on the way may have
/// changed it. Questions leave from the port of the node's connections.
/// </summary>
internal sealed class AddressProbe(TransportOptions options)
{
    /// <summary>Datagrams get lost: a question is asked so often.</summary>
    private const int Tries = 3;

    private static readonly TimeSpan Patience = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan QuicPatience = TimeSpan.FromSeconds(3);

    /// <summary>A handshake costs a relay more than STUN: after a failure it is left alone for so long.</summary>
    private static readonly TimeSpan QuicPause = TimeSpan.FromSeconds(20);

    private readonly Lock _lock = new();
    private readonly List<Question> _open = [];
    private long? _quicFailedAt;

    /// <summary>Takes what has come to the port and is no QUIC. On any thread; quick.</summary>
    public void OnReceived(IPEndPoint from, ReadOnlyMemory<byte> datagram)
    {
        lock (_lock)
        {
            foreach (var question in _open)
            {
                if (!StunBinding.TryReadResponse(datagram.Span, question.Id, out var seen))
                    continue;
                question.Seen = seen;
                question.Answered.Set();
                return;
            }
        }
    }

    /// <summary>Asks one relay.</summary>
    /// <param name="endpoint">Sends the question.</param>
    /// <param name="host">The relay's host.</param>
    /// <param name="port">Where it answers such questions.</param>
    /// <param name="stop">Ends the wait.</param>
    /// <returns>Where this node is seen; null if nobody answers.</returns>
    public async Task<IPEndPoint?> AskAsync(QuicEndpoint endpoint, string host, int port, CancellationToken stop)
    {
        if (await FindAsync(host, stop).ConfigureAwait(false) is not { } address)
            return null;
        var id = new byte[StunBinding.TransactionIdLength];
        options.Random.Fill(id);
        var question = new Question(id, new Signal(options.Scheduler, options.TimeProvider));
        lock (_lock)
            _open.Add(question);
        try
        {
            var request = new byte[StunBinding.RequestLength];
            StunBinding.WriteRequest(request, id);
            for (var i = 0; i < Tries && question.Seen is null; i++)
            {
                endpoint.SendForeignDatagram(new IPEndPoint(address, port), request);
                await question.Answered.WaitAsync(Patience, stop).ConfigureAwait(false);
            }

            return question.Seen;
        }
        finally
        {
            lock (_lock)
                _open.Remove(question);
        }
    }

    /// <summary>Asks one relay by QUIC, as nodes of iroh do; one call at a time.</summary>
    /// <param name="endpoint">Sends the question.</param>
    /// <param name="host">The relay's host, for which it has a certificate.</param>
    /// <param name="port">Where it answers such questions.</param>
    /// <param name="logger">Where a failure is told.</param>
    /// <param name="stop">Ends the wait.</param>
    /// <returns>Where this node is seen; null if nobody answers who can be believed.</returns>
    public async Task<IPEndPoint?> AskByQuicAsync(QuicEndpoint endpoint, string host, int port, ILogger logger, CancellationToken stop)
    {
        var clock = options.TimeProvider;
        if ((_quicFailedAt is { } failedAt && clock.GetElapsedTime(failedAt) < QuicPause) || await FindAsync(host, stop).ConfigureAwait(false) is not { } address)
            return null;
        using var time = new CancellationTokenSource(QuicPatience, clock);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(time.Token, stop);
        (IPEndPoint? Seen, string? Failure) answer;
        try
        {
            answer = await QuicAddressQuestion.AskAsync(endpoint, new IPEndPoint(address, port), host, clock, null, either.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            answer = (null, "no answer");
        }

        _quicFailedAt = answer.Failure is null ? null : clock.GetTimestamp();
        if (answer.Failure is not null)
            RelayLog.NoAddress(logger, host, port, answer.Failure);
        return answer.Seen;
    }

    /// <summary>An address of a host, of IPv4 if it has one: there routers change addresses.</summary>
    private static async Task<IPAddress?> FindAsync(string host, CancellationToken stop)
    {
        try
        {
            var addresses = await Dns.GetHostAddressesAsync(host, stop).OrLeaveAsync(stop).ConfigureAwait(false);
            return addresses.OrderBy(static a => a.AddressFamily != AddressFamily.InterNetwork).FirstOrDefault();
        }
        catch (SocketException)
        {
            return null; // it has just been reached by its name: the next round asks again
        }
    }

    private sealed class Question(byte[] id, Signal answered)
    {
        private IPEndPoint? _seen;

        public byte[] Id => id;

        public Signal Answered => answered;

        public IPEndPoint? Seen
        {
            get => Volatile.Read(ref _seen);
            set => Volatile.Write(ref _seen, value);
        }
    }
}
