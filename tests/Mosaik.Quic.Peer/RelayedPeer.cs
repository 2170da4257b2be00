using System.Diagnostics;
using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;

namespace Mosaik.Quic.Peer;

/// <summary>
/// Runs one connection through a relay, using a node's transport. The client sends one chunk at a time, the server echoes it, and both
/// print each switch between the relayed and the direct path.
/// </summary>
internal sealed class RelayedPeer(PeerOptions options)
{
    private const int ChunkLength = 3000;

    /// <summary>The number of chunks to send after the last path change, enough for iroh to update its keys.</summary>
    private const int FinalChunks = 400;

    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(10);

    private readonly Stopwatch _clock = new();
    private bool _isRelayed = true;
    private int _changes;

    public async Task<ExitCode> RunAsync()
    {
        using var deadline = new CancellationTokenSource(options.Timeout ?? Timeout.InfiniteTimeSpan);
        var relay = options.Relay!;    // this class runs only with --relay
        await using var transport = QuicTransport.Bind(new TransportOptions
        {
            SecretKey = SecretKey.FromSeed(options.Seed),
            BindAddresses = [options.Address],
            Relay = RelayMode.Custom(relay),
        });
        try
        {
            transport.SetAcceptedAlpn(options.Alpn);
            while (transport.HomeRelay is null)
                await Task.Delay(Tick, deadline.Token);
            JsonLine.Event("listening").With("address", transport.LocalEndPoints[0].ToString()).Print();
            if (options.IsServer)
            {
                var accepted = await transport.AcceptAsync(deadline.Token);
                _ = transport.AcceptAsync(deadline.Token).AsTask();     // port guessing for NAT traversal needs a pending accept
                return await EchoAsync(accepted, deadline.Token);
            }
            var connection = await transport.ConnectAsync(PeerId.FromRaw(options.Peer), [TransportAddress.Parse(relay)], options.Alpn[0], deadline.Token);
            return await ExchangeAsync(connection, deadline.Token);
        }
        catch (Exception e) when (e is TransportException or OperationCanceledException)
        {
            JsonLine.Warn(e.Message);
            return e is TransportException ? ExitCode.Lost : ExitCode.Timeout;
        }
    }

    private async Task<ExitCode> EchoAsync(ITransportConnection connection, CancellationToken stop)
    {
        _clock.Start();
        var stream = await connection.AcceptStreamAsync(TransportStreamDirection.Bidirectional, stop);
        var buffer = new byte[ChunkLength];
        while (await stream.ReadAsync(buffer, stop) is > 0 and var read)
        {
            await stream.WriteAsync(buffer.AsMemory(0, read), cancellationToken: stop);
            ReportPathChange(connection);
        }
        stream.CompleteWrites();
        await connection.WaitClosedAsync(stop);
        return ExitCode.Ok;
    }

    private async Task<ExitCode> ExchangeAsync(ITransportConnection connection, CancellationToken stop)
    {
        _clock.Start();
        var stream = await connection.OpenStreamAsync(TransportStreamDirection.Bidirectional, stop);
        var chunk = new byte[ChunkLength];
        var longest = TimeSpan.Zero;
        for (var (offset, left) = (0L, FinalChunks); left > 0; offset += ChunkLength)
        {
            var sentAt = _clock.Elapsed;
            Pattern.Fill(chunk, stream.Id, offset);
            await stream.WriteAsync(chunk, cancellationToken: stop);
            Array.Clear(chunk);
            for (var at = 0; at < ChunkLength && await stream.ReadAsync(chunk.AsMemory(at), stop) is > 0 and var read;)
                at += read;
            if (!Pattern.Matches(chunk, stream.Id, offset))
                return ExitCode.Data;
            longest = _clock.Elapsed - sentAt > longest ? _clock.Elapsed - sentAt : longest;
            ReportPathChange(connection);
            if (_changes >= options.Bytes)
                left--;
            else
                await Task.Delay(Tick * 5, stop);
        }
        stream.CompleteWrites();
        var rest = await stream.ReadAsync(chunk, stop);
        JsonLine.Event("done").With("relayed", _isRelayed).With("longest_ms", (long)longest.TotalMilliseconds).Print();
        await connection.CloseAsync(CloseCode.None, "");
        return rest == 0 ? ExitCode.Ok : ExitCode.Data;
    }

    private void ReportPathChange(ITransportConnection connection)
    {
        var at = connection.RemoteAddress;
        if (at is TransportAddress.Relay == _isRelayed)
            return;
        (_isRelayed, _changes) = (!_isRelayed, _changes + 1);
        JsonLine.Event("path").With("relayed", _isRelayed).With("at", at.ToString()).With("ms", _clock.ElapsedMilliseconds).Print();
    }
}
