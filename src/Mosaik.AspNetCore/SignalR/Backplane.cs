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
/// <remarks>
/// <para>The servers exchange messages (<see cref="HubDatum"/>) over a broadcast with one topic per connection, group and user.</para>
/// <para>A request adds one client connection to a group, removes it, or invokes a client method that returns a result. The server that
/// hosts the connection responds with <c>Taken</c> (accepted), and the others with <c>Unknown</c> (no such connection here). The field
/// <c>Call</c> holds the request id.</para>
/// <para>The receive loop never waits for a client or for a send, so a slow client or server cannot block the others.</para>
/// </remarks>
internal sealed partial class Backplane : IAsyncDisposable
{
    /// <summary>
    /// Added to the drain timeout to limit how long process exit is delayed, even if the node is stalled. It covers the 2 s that a closing
    /// broadcast waits for peers before draining.
    /// </summary>
    private static readonly TimeSpan ExitMargin = TimeSpan.FromSeconds(3);

    private readonly Broadcast<HubDatum> _broadcast;
    private readonly PeerId _localId;
    private readonly BroadcastPeers _peers;
    private readonly LogLimiter _logLimiter = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private readonly PendingInvocations _invocations; // await a result from a local client
    private readonly ILogger _logger;
    private readonly TimeSpan _responseTimeout, _maxExitDelay;
    private readonly SignalRMetrics _metrics;
    private readonly Signal _wakeFailureDetection = new(); // set when a request starts to await a result from another server's client
    private readonly Task _receiveLoop, _failureDetectionLoop;

    public Backplane(Network network, string hub, PendingInvocations invocations, MosaikSignalROptions options, ILogger logger)
    {
        _localId = network.Local.Id;
        _peers = network.Streams.BroadcastPeers;
        _invocations = invocations;
        _logger = logger;
        _responseTimeout = options.ResponseTimeout;

        // Request ids start at the current time, so that a late response from before a restart matches no new request.
        Requests = new RemoteRequests((ulong)TimeProvider.System.GetUtcNow().UtcTicks);
        _broadcast = network.Streams.Broadcast<HubDatum>(
            $"signalr/1/{options.Prefix}{hub}",
            new BroadcastOptions { AffectsReadiness = options.AffectsReadiness, Format = DatumFormat.Postcard, HasTopics = true, AllowsStaleReads = true });
        Clients = new HubClients(_broadcast);
        _metrics = new SignalRMetrics(network.Groups.Context.Meter, network.NetworkId, SettingText.Visible(options.Prefix + hub));
        _receiveLoop = TaskScheduler.Default.StartApplicationCode(ReceiveAsync);
        _failureDetectionLoop = TaskScheduler.Default.StartApplicationCode(WatchOwnersAsync);
        _maxExitDelay = network.Streams.Options.DrainTimeout + ExitMargin;
        AppDomain.CurrentDomain.ProcessExit += OnProcessExit;
    }

    /// <summary>This server's requests that await a response from other servers.</summary>
    public RemoteRequests Requests { get; }

    public HubClients Clients { get; }

    /// <summary>Waits until <paramref name="count"/> servers are subscribed to this server's messages.</summary>
    public ValueTask WaitForServersAsync(int count) => _broadcast.WaitForListenersAsync(count);

    /// <summary>Returns an invocation id that is unique across all servers.</summary>
    public string CreateInvocationId(ulong requestId) => FormattableString.Invariant($"m{Convert.ToHexStringLower(_localId.AsSpan()[..8])}.{requestId:x}");

    /// <summary>Sends a client message to the servers that may have one of its recipients.</summary>
    public Task PublishAsync(HubDatum message, CancellationToken cancellationToken) => SendAsync(servers: null, message, cancellationToken);

    /// <summary>Sends to the given servers without waiting.</summary>
    public void Post(IReadOnlyList<PeerId> servers, HubDatum message) => _ = PostAsync(servers, message);

    public async ValueTask DisposeAsync()
    {
        AppDomain.CurrentDomain.ProcessExit -= OnProcessExit;
        await _broadcast.DisposeAsync().ConfigureAwait(false);
        await Task.WhenAll(_receiveLoop, _failureDetectionLoop).ConfigureAwait(false);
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

    private async Task PostAsync(IReadOnlyList<PeerId> servers, HubDatum message)
    {
        try
        {
            await SendAsync(servers, message, CancellationToken.None).ConfigureAwait(false);
        }
        catch (DatumTooLargeException error) when (message.Payloads.Length > 0)
        {
            SignalRLog.NotHandled(_logger, error, _broadcast.Name, _localId);
            Post(servers, message with { Payloads = [] }); // send an empty result, so that the requester stops waiting
        }
    }

    private async Task SendAsync(IReadOnlyList<PeerId>? servers, HubDatum message, CancellationToken cancellationToken)
    {
        try
        {
            var sendTask = (servers, message.Kind) switch
            {
                ({ } recipients, _) => _broadcast.SendToAsync(recipients, message, cancellationToken),
                (null, HubDatumKind.All) => _broadcast.SendAsync(message, cancellationToken),
                _ => _broadcast.PublishAsync([.. message.Targets.Select(name => HubNames.GetTopic(message.Kind, name))], message, cancellationToken),
            };
            await sendTask.ConfigureAwait(false);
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
            _wakeFailureDetection.Set(); // lets the failure detection loop exit
        }
    }

    /// <summary>Handles a message or a gap, which means that messages from the sender were lost.</summary>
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

    private void Handle(PeerId sender, HubDatum message)
    {
        switch (message)
        {
            case { Kind: HubDatumKind.All or HubDatumKind.Groups or HubDatumKind.Users or HubDatumKind.Connections }:
                Clients.Deliver(message);
                break;
            case { Kind: HubDatumKind.Join or HubDatumKind.Leave, Targets: [var connectionId, var group] }:
                var isJoin = message.Kind == HubDatumKind.Join;
                var isLocal = Clients.TrySetMembership(connectionId, HubNames.Normalize(group), isJoin, out var routingUpdate);
                _ = RespondAsync(sender, message.Call, isLocal ? HubDatumKind.Taken : HubDatumKind.Unknown, routingUpdate);
                break;
            case { Kind: HubDatumKind.Invoke, Targets: [var connectionId, var invocationId] }:
                Invoke(sender, message, Clients.Find(connectionId), invocationId);
                break;
            case { Kind: HubDatumKind.Withdraw, Targets: [var invocationId] }: // the requester has canceled its invocation
                _invocations.Remove(invocationId);
                break;
            case { Kind: HubDatumKind.Taken or HubDatumKind.Unknown or HubDatumKind.Result }:
                if (message.To == _localId)
                    Requests.OnResponse(sender, message);
                break;
            default:
                throw new InvalidDataException(
                    $"Received an invalid backplane message of kind {message.Kind} with {message.Targets.Count} targets.");
        }
    }

    /// <summary>Invokes a method of a local client for another server, and forwards the client's result to that server.</summary>
    private void Invoke(PeerId requester, HubDatum message, HubClient? client, string invocationId)
    {
        var requestId = message.Call;
        Respond(requester, requestId, client is null ? HubDatumKind.Unknown : HubDatumKind.Taken);
        if (client is null)
            return;
        var protocol = client.Connection.Protocol;
        var invocation = new Invocation(client, typeof(RawResult), requester, result =>
            Respond(requester, requestId, HubDatumKind.Result, result is null ? [] : [new(protocol.Name, protocol.GetMessageBytes(result))]));
        if (!_invocations.TryAdd(invocationId, invocation))
            invocation.Complete(CompletionMessage.WithError(
                invocationId, $"The connection's server has reached its limit of {PendingInvocations.Capacity} pending client results."));
        else if (!client.Post(HubClients.ToHubMessage(message.Payloads), message.Payloads))
            _invocations.Remove(invocationId)?.Complete(null); // null: there will be no result
    }

    // Responds only after the topic subscriptions are updated, so that the requester's next group message reaches this server.
    private async Task RespondAsync(PeerId requester, ulong requestId, HubDatumKind kind, Task routingUpdate)
    {
        await routingUpdate.ConfigureAwait(false);
        Respond(requester, requestId, kind);
    }

    private void Respond(PeerId requester, ulong requestId, HubDatumKind kind, params HubPayload[] payloads) =>
        Post([requester], new HubDatum(kind, Targets: [], Excluded: [], payloads, Call: requestId, To: requester));
}
