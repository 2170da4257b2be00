using System.Threading.Channels;
using Microsoft.AspNetCore.SignalR.Protocol;
using Microsoft.Extensions.Logging;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.SignalR;

/// <summary>The other servers of one hub: tells them, asks them, and does for the clients here what they say.</summary>
/// <remarks>The loop that hears them never waits for anything else, so that no client and no server can hold up the rest.</remarks>
internal sealed class Backplane : IAsyncDisposable
{
    private readonly Broadcast<HubDatum> _talk;
    private readonly PeerId _self;
    private readonly HubClients _clients;
    private readonly Invocations _invocations;
    private readonly ILogger _logger;
    private readonly TimeSpan _responseTimeout;
    private readonly Task _hearing;

    public Backplane(Network network, string hub, HubClients clients, Invocations invocations, MosaikSignalROptions options, ILogger logger)
    {
        (_self, _clients, _invocations, _logger, _responseTimeout) = (network.Local.Id, clients, invocations, logger, options.ResponseTimeout);
        Questions = new Questions((ulong)TimeProvider.System.GetUtcNow().UtcTicks);
        _talk = network.Streams.Broadcast<HubDatum>($"signalr/1/{options.Prefix}{hub}", new BroadcastOptions { AffectsReadiness = options.AffectsReadiness, Format = DatumFormat.Postcard });
        _hearing = TaskScheduler.Default.StartForApplication(HearAsync);
    }

    public Questions Questions { get; }

    /// <summary>The servers that hear this one.</summary>
    public IReadOnlyList<PeerId> Servers => _talk.Listeners;

    /// <summary>Waits until so many do.</summary>
    public ValueTask WaitForServersAsync(int count) => _talk.WaitForListenersAsync(count);

    /// <summary>An id for an invocation that no client of any server has been given.</summary>
    public string InvocationIdOf(ulong call) => FormattableString.Invariant($"m{Convert.ToHexStringLower(_self.AsSpan()[..8])}.{call:x}");

    public async Task TellAsync(HubDatum datum, CancellationToken cancellationToken)
    {
        try
        {
            await _talk.SendAsync(datum, cancellationToken).ConfigureAwait(false);
        }
        catch (ChannelClosedException)
        {
            SignalRLog.NodeHasLeft(_logger, _talk.Name); // the clients here are served to the end
        }
    }

    /// <summary>Has the server act that has the connection which is the first target.</summary>
    /// <returns>False if none has it.</returns>
    /// <exception cref="TimeoutException">A server that may have it is out of reach.</exception>
    public async Task<bool> AskAsync(Question question, HubDatum datum, CancellationToken cancellationToken)
    {
        await TellAsync(datum with { Call = question.Call }, cancellationToken).ConfigureAwait(false);
        try
        {
            return await question.IsTaken.WaitAsync(CancellationToken.None).AsTask()
                .WaitAsync(_responseTimeout, TimeProvider.System, cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException error)
        {
            if (Questions.SilentAmong(question, Servers) is not [var silent, ..])
                return false; // they have left
            throw new TimeoutException(
                $"Server {silent:N} did not report within {_responseTimeout} whether it has the connection '{datum.Targets[0]}'. "
                + "If it has the connection and becomes reachable again soon, it will still perform the operation.",
                error);
        }
    }

    /// <summary>Tells without waiting.</summary>
    public void Post(HubDatum datum) => _ = PostAsync(datum);

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _talk.DisposeAsync().ConfigureAwait(false);
        await _hearing.ConfigureAwait(false);
    }

    private async Task PostAsync(HubDatum datum)
    {
        try
        {
            await TellAsync(datum, CancellationToken.None).ConfigureAwait(false);
        }
        catch (DatumTooLargeException error) when (datum.Payloads.Length > 0)
        {
            SignalRLog.NotHandled(_logger, error, _talk.Name, _self);
            Post(datum with { Payloads = [] }); // a result: its asker must not wait for ever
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
            SignalRLog.NodeHasLeft(_logger, _talk.Name); // it has failed, which ends the host
        }
        finally
        {
            Questions.Close();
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
                _clients.Deliver(datum);
                break;
            case { Kind: HubDatumKind.Join or HubDatumKind.Leave, Targets: [var connection, var group] }:
                var isHere = _clients.TrySetMember(connection, group, datum.Kind == HubDatumKind.Join);
                Answer(from, datum.Call, isHere ? HubDatumKind.Taken : HubDatumKind.Unknown);
                break;
            case { Kind: HubDatumKind.Invoke, Targets: [var connection, var id] }:
                Invoke(from, datum, _clients.Find(connection), id);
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

    private void Answer(PeerId asker, ulong call, HubDatumKind kind, params HubPayload[] payloads) =>
        Post(new HubDatum(kind, [], [], payloads, call, asker));
}
