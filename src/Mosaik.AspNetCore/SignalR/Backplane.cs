using System.Threading.Channels;
using Microsoft.AspNetCore.SignalR.Protocol;
using Microsoft.Extensions.Logging;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Streams.Driver.Broadcasting;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.SignalR;

/// <summary>Connects a hub to the other servers: sends messages and requests, and applies received messages to the local clients.</summary>
/// <remarks>The receive loop never waits for a client or for a send, so a slow client or server cannot block the others.</remarks>
internal sealed partial class Backplane : IAsyncDisposable
{
    /// <summary>
    /// Added to the drain timeout to limit how long process exit is delayed, even if the node is stalled. It covers the 2 s that a closing
    /// broadcast waits for peers before draining.
    /// </summary>
    private static readonly TimeSpan ExitMargin = TimeSpan.FromSeconds(3);

    private readonly Broadcast<HubDatum> _broadcast;
    private readonly PeerId _self;
    private readonly FailureDetector _detector;
    private readonly LogLimiter _logLimiter = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private readonly Invocations _invocations;
    private readonly ILogger _logger;
    private readonly TimeSpan _responseTimeout, _maxExitDelay;
    private readonly SignalRMetrics _metrics;
    private readonly Signal _awaitsResult = new();
    private readonly Task _receiving, _watching;

    public Backplane(Network network, string hub, Invocations invocations, MosaikSignalROptions options, ILogger logger)
    {
        (_self, _detector, _invocations, _logger, _responseTimeout) =
            (network.Local.Id, network.Streams.FailureDetector, invocations, logger, options.ResponseTimeout);
        Requests = new RemoteRequests((ulong)TimeProvider.System.GetUtcNow().UtcTicks);
        _broadcast = network.Streams.Broadcast<HubDatum>(
            $"signalr/1/{options.Prefix}{hub}",
            new BroadcastOptions { AffectsReadiness = options.AffectsReadiness, Format = DatumFormat.Postcard, HasTopics = true });
        Clients = new HubClients(_broadcast);
        _metrics = new SignalRMetrics(network.Groups.Context.Meter, network.NetworkId, SettingText.Visible(options.Prefix + hub));
        _receiving = TaskScheduler.Default.StartApplicationCode(ReceiveAsync);
        _watching = TaskScheduler.Default.StartApplicationCode(WatchOwnersAsync);
        _maxExitDelay = network.Streams.Options.DrainTimeout + ExitMargin;
        AppDomain.CurrentDomain.ProcessExit += OnProcessExit;
    }

    public RemoteRequests Requests { get; }

    public HubClients Clients { get; }

    /// <summary>Waits until <paramref name="count"/> servers are subscribed to this server's messages.</summary>
    public ValueTask WaitForServersAsync(int count) => _broadcast.WaitForListenersAsync(count);

    /// <summary>Returns an invocation id that is unique across all servers.</summary>
    public string InvocationIdOf(ulong call) => FormattableString.Invariant($"m{Convert.ToHexStringLower(_self.AsSpan()[..8])}.{call:x}");

    /// <summary>Sends a client message to the servers that may have one of its recipients.</summary>
    public Task PublishAsync(HubDatum datum, CancellationToken cancellationToken) => SendAsync(servers: null, datum, cancellationToken);

    /// <summary>Sends to the given servers without waiting.</summary>
    public void Post(IReadOnlyList<PeerId> servers, HubDatum datum) => _ = PostAsync(servers, datum);

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        AppDomain.CurrentDomain.ProcessExit -= OnProcessExit;
        await _broadcast.DisposeAsync().ConfigureAwait(false);
        await Task.WhenAll(_receiving, _watching).ConfigureAwait(false);
    }

    /// <summary>Flushes the queued messages if the process exits without disposing its host, as short-lived jobs may do.</summary>
    private void OnProcessExit(object? sender, EventArgs e)
    {
        try
        {
            NodeWork.Block(() => _broadcast.DisposeAsync().AsTask().WaitAsync(_maxExitDelay, TimeProvider.System));
        }
        catch (TimeoutException)
        {
            SignalRLog.ExitedBeforeDelivery(_logger, _broadcast.Name, _maxExitDelay);
        }
    }

    private async Task PostAsync(IReadOnlyList<PeerId> servers, HubDatum datum)
    {
        try
        {
            await SendAsync(servers, datum, CancellationToken.None).ConfigureAwait(false);
        }
        catch (DatumTooLargeException error) when (datum.Payloads.Length > 0)
        {
            SignalRLog.NotHandled(_logger, error, _broadcast.Name, _self);
            Post(servers, datum with { Payloads = [] }); // send an empty result, so that the requester stops waiting
        }
    }

    private async Task SendAsync(IReadOnlyList<PeerId>? servers, HubDatum datum, CancellationToken cancellationToken)
    {
        try
        {
            await (servers is not null ? _broadcast.SendToAsync(servers, datum, cancellationToken)
                : datum.Kind == HubDatumKind.All ? _broadcast.SendAsync(datum, cancellationToken)
                : _broadcast.PublishAsync([.. datum.Targets.Select(name => HubNames.TopicOf(datum.Kind, name))], datum, cancellationToken)).ConfigureAwait(false);
        }
        catch (ChannelClosedException)
        {
            SignalRLog.NodeHasLeft(_logger, _broadcast.Name); // local clients are still served
        }
    }

    private async Task ReceiveAsync()
    {
        try
        {
            await foreach (var message in _broadcast.WithCancellation(CancellationToken.None).ConfigureAwait(false))
                Handle(message);
        }
        catch (ChannelClosedException)
        {
            SignalRLog.NodeHasLeft(_logger, _broadcast.Name); // the node has failed, which stops the host
        }
        finally
        {
            Requests.Close();
            _awaitsResult.Set();
        }
    }

    private void Handle(BroadcastMessage<HubDatum> message)
    {
        try
        {
            if (!message.IsGap)
            {
                Handle(message.From, message.Datum);
                return;
            }

            SignalRLog.Gap(_logger, _broadcast.Name, message.From);
            Requests.OnGap(message.From);
            _invocations.AbortAllFrom(message.From);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            SignalRLog.NotHandled(_logger, error, _broadcast.Name, message.From);
        }
    }

    private void Handle(PeerId from, HubDatum datum)
    {
        switch (datum)
        {
            case { Kind: HubDatumKind.All or HubDatumKind.Groups or HubDatumKind.Users or HubDatumKind.Connections }:
                Clients.Deliver(datum);
                break;
            case { Kind: HubDatumKind.Join or HubDatumKind.Leave, Targets: [var connection, var group] }:
                var isLocal = Clients.TrySetMember(connection, HubNames.Canonical(group), datum.Kind == HubDatumKind.Join, out var routed);
                _ = RespondAsync(from, datum.Call, isLocal ? HubDatumKind.Taken : HubDatumKind.Unknown, routed);
                break;
            case { Kind: HubDatumKind.Invoke, Targets: [var connection, var id] }:
                Invoke(from, datum, Clients.Find(connection), id);
                break;
            case { Kind: HubDatumKind.Withdraw, Targets: [var id] }:
                _invocations.Remove(id);
                break;
            case { Kind: HubDatumKind.Taken or HubDatumKind.Unknown or HubDatumKind.Result }:
                if (datum.To == _self)
                    Requests.OnResponse(from, datum);
                break;
            default:
                throw new InvalidDataException(
                    $"Received an invalid backplane message of kind {datum.Kind} with {datum.Targets.Count} targets.");
        }
    }

    private void Invoke(PeerId requester, HubDatum datum, HubClient? client, string id)
    {
        var call = datum.Call;
        Respond(requester, call, client is null ? HubDatumKind.Unknown : HubDatumKind.Taken);
        if (client is null)
            return;
        var protocol = client.Connection.Protocol;
        var invocation = new Invocation(client, typeof(RawResult), requester, result =>
            Respond(requester, call, HubDatumKind.Result, result is null ? [] : [new(protocol.Name, protocol.GetMessageBytes(result))]));
        if (!_invocations.TryAdd(id, invocation))
            invocation.Complete(CompletionMessage.WithError(id, $"The connection's server has reached its limit of {Invocations.Capacity} pending client results."));
        else if (!client.Post(HubClients.ToHubMessage(datum.Payloads), datum.Payloads))
            _invocations.Remove(id)?.Complete(null);
    }

    private async Task RespondAsync(PeerId requester, ulong call, HubDatumKind kind, Task routed)
    {
        await routed.ConfigureAwait(false);
        Respond(requester, call, kind);
    }

    private void Respond(PeerId requester, ulong call, HubDatumKind kind, params HubPayload[] payloads) =>
        Post([requester], new HubDatum(kind, [], [], payloads, call, requester));
}
