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
/// <remarks>The receive loop waits only for messages, so that no client or server can block the others.</remarks>
internal sealed partial class Backplane : IAsyncDisposable
{
    /// <summary>Closing the broadcast waits 2 s for peers before it drains. An outer limit lets the process exit even if the node cannot run.</summary>
    private static readonly TimeSpan ExitMargin = TimeSpan.FromSeconds(3);

    private readonly Broadcast<HubDatum> _talk;
    private readonly PeerId _self;
    private readonly FailureDetector _detector;
    private readonly LogLimiter _logLimiter = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private readonly Invocations _invocations;
    private readonly ILogger _logger;
    private readonly TimeSpan _responseTimeout, _maxExitDelay;
    private readonly SignalRMetrics _metrics;
    private readonly Signal _awaitsResult = new();
    private readonly Task _hearing, _watching;

    public Backplane(Network network, string hub, Invocations invocations, MosaikSignalROptions options, ILogger logger)
    {
        (_self, _detector, _invocations, _logger, _responseTimeout) =
            (network.Local.Id, network.Streams.FailureDetector, invocations, logger, options.ResponseTimeout);
        Questions = new Questions((ulong)TimeProvider.System.GetUtcNow().UtcTicks);
        _talk = network.Streams.Broadcast<HubDatum>(
            $"signalr/1/{options.Prefix}{hub}",
            new BroadcastOptions { AffectsReadiness = options.AffectsReadiness, Format = DatumFormat.Postcard, HasTopics = true });
        Clients = new HubClients(_talk);
        _metrics = new SignalRMetrics(network.Groups.Context.Meter, network.NetworkId, SettingText.Visible(options.Prefix + hub));
        _hearing = TaskScheduler.Default.StartForApplication(HearAsync);
        _watching = TaskScheduler.Default.StartForApplication(WatchOwnersAsync);
        _maxExitDelay = network.Streams.Options.DrainTimeout + ExitMargin;
        AppDomain.CurrentDomain.ProcessExit += OnProcessExit;
    }

    public Questions Questions { get; }

    public HubClients Clients { get; }

    /// <summary>Waits until <paramref name="count"/> servers receive this server's messages.</summary>
    public ValueTask WaitForServersAsync(int count) => _talk.WaitForListenersAsync(count);

    /// <summary>Returns an invocation id that is unique across all servers.</summary>
    public string InvocationIdOf(ulong call) => FormattableString.Invariant($"m{Convert.ToHexStringLower(_self.AsSpan()[..8])}.{call:x}");

    /// <summary>Sends a client message to the servers that may have one of its recipients.</summary>
    public Task TellAsync(HubDatum datum, CancellationToken cancellationToken) => SendAsync(servers: null, datum, cancellationToken);

    /// <summary>Sends to the given servers without waiting.</summary>
    public void Post(IReadOnlyList<PeerId> servers, HubDatum datum) => _ = PostAsync(servers, datum);

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        AppDomain.CurrentDomain.ProcessExit -= OnProcessExit;
        await _talk.DisposeAsync().ConfigureAwait(false);
        await Task.WhenAll(_hearing, _watching).ConfigureAwait(false);
    }

    /// <summary>Delivers the queued messages of a process that exits without disposing its host, as a short job may.</summary>
    private void OnProcessExit(object? sender, EventArgs e)
    {
        try
        {
            NodeWork.Block(() => _talk.DisposeAsync().AsTask().WaitAsync(_maxExitDelay, TimeProvider.System));
        }
        catch (TimeoutException)
        {
            SignalRLog.ExitedBeforeDelivery(_logger, _talk.Name, _maxExitDelay);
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
            SignalRLog.NotHandled(_logger, error, _talk.Name, _self);
            Post(servers, datum with { Payloads = [] }); // send an empty result, so that the requester stops waiting
        }
    }

    private async Task SendAsync(IReadOnlyList<PeerId>? servers, HubDatum datum, CancellationToken cancellationToken)
    {
        try
        {
            await (servers is not null ? _talk.SendToAsync(servers, datum, cancellationToken)
                : datum.Kind == HubDatumKind.All ? _talk.SendAsync(datum, cancellationToken)
                : _talk.PublishAsync([.. datum.Targets.Select(name => HubNames.TopicOf(datum.Kind, name))], datum, cancellationToken)).ConfigureAwait(false);
        }
        catch (ChannelClosedException)
        {
            SignalRLog.NodeHasLeft(_logger, _talk.Name); // local clients are still served
        }
    }

    private async Task HearAsync()
    {
        try
        {
            await foreach (var message in _talk.WithCancellation(CancellationToken.None).ConfigureAwait(false))
                Hear(message);
        }
        catch (ChannelClosedException)
        {
            SignalRLog.NodeHasLeft(_logger, _talk.Name); // the node has failed, which stops the host
        }
        finally
        {
            Questions.Close();
            _awaitsResult.Set();
        }
    }

    private void Hear(BroadcastMessage<HubDatum> message)
    {
        try
        {
            if (!message.IsGap)
            {
                Hear(message.From, message.Datum);
                return;
            }

            SignalRLog.Gap(_logger, _talk.Name, message.From);
            Questions.OnGap(message.From);
            _invocations.EndThoseOf(message.From);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            SignalRLog.NotHandled(_logger, error, _talk.Name, message.From);
        }
    }

    private void Hear(PeerId from, HubDatum datum)
    {
        switch (datum)
        {
            case { Kind: HubDatumKind.All or HubDatumKind.Groups or HubDatumKind.Users or HubDatumKind.Connections }:
                Clients.Deliver(datum);
                break;
            case { Kind: HubDatumKind.Join or HubDatumKind.Leave, Targets: [var connection, var group] }:
                var isHere = Clients.TrySetMember(connection, HubNames.Canonical(group), datum.Kind == HubDatumKind.Join, out var routed);
                _ = AnswerAsync(from, datum.Call, isHere ? HubDatumKind.Taken : HubDatumKind.Unknown, routed);
                break;
            case { Kind: HubDatumKind.Invoke, Targets: [var connection, var id] }:
                Invoke(from, datum, Clients.Find(connection), id);
                break;
            case { Kind: HubDatumKind.Withdraw, Targets: [var id] }:
                _invocations.Take(id);
                break;
            case { Kind: HubDatumKind.Taken or HubDatumKind.Unknown or HubDatumKind.Result }:
                if (datum.To == _self)
                    Questions.OnAnswer(from, datum);
                break;
            default:
                throw new InvalidDataException(
                    $"Received an invalid backplane message of kind {datum.Kind} with {datum.Targets.Count} targets.");
        }
    }

    private void Invoke(PeerId asker, HubDatum datum, HubClient? client, string id)
    {
        var call = datum.Call;
        Answer(asker, call, client is null ? HubDatumKind.Unknown : HubDatumKind.Taken);
        if (client is null)
            return;
        var protocol = client.Connection.Protocol;
        var invocation = new Invocation(client, typeof(RawResult), asker, result =>
            Answer(asker, call, HubDatumKind.Result, result is null ? [] : [new(protocol.Name, protocol.GetMessageBytes(result))]));
        if (!_invocations.TryAdd(id, invocation))
            invocation.End(CompletionMessage.WithError(id, $"The connection's server has reached its limit of {Invocations.Capacity} pending client results."));
        else if (!client.Post(HubClients.MessageOf(datum.Payloads), datum.Payloads))
            _invocations.Take(id)?.End(null);
    }

    private async Task AnswerAsync(PeerId asker, ulong call, HubDatumKind kind, Task routed)
    {
        await routed.ConfigureAwait(false);
        Answer(asker, call, kind);
    }

    private void Answer(PeerId asker, ulong call, HubDatumKind kind, params HubPayload[] payloads) =>
        Post([asker], new HubDatum(kind, [], [], payloads, call, asker));
}
