using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.SignalR;

/// <content>
/// Client results: invokes a client's method and awaits its return value. If another server hosts the client, the backplane forwards the
/// invocation and the result. Failures throw the same exception types as SignalR does without a backplane.
/// </content>
internal sealed partial class MosaikHubLifetimeManager<THub>
{
    public override async Task<T> InvokeConnectionAsync<T>(string connectionId, string methodName, object?[] args, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(connectionId);
        CompletionMessage? completion; // null if the client disconnects before it responds
        try
        {
            completion = await (Clients.Find(connectionId) is { } client
                ? InvokeLocalAsync(client, typeof(T), methodName, args, cancellationToken)
                : InvokeRemoteAsync(HubNames.Normalize(connectionId), typeof(T), methodName, args, cancellationToken)).ConfigureAwait(false);
        }
        catch (OperationCanceledException error) when (cancellationToken.IsCancellationRequested)
        {
            throw new HubException($"The invocation of '{methodName}' was canceled by the server.", error);
        }

        if (completion is null)
            throw new IOException($"Connection '{SettingText.Visible(connectionId)}' disconnected.");
        return completion.HasResult
            ? (T)completion.Result! // null if the client returned null
            : throw new HubException(completion.Error ?? $"The client completed '{methodName}' without a result.");
    }

    public override bool TryGetReturnType(string invocationId, [NotNullWhen(true)] out Type? type) =>
        (type = _invocations.Find(invocationId)?.ResultType) is not null;

    public override Task SetConnectionResultAsync(string connectionId, CompletionMessage result)
    {
        if (result.InvocationId is not { } invocationId || _invocations.Find(invocationId) is not { } invocation)
            return Task.CompletedTask; // the invocation was cancelled
        if (invocation.Client.Id != connectionId) // SignalR's specification tests require this exception text
            throw new InvalidOperationException($"Connection ID '{connectionId}' is not valid for invocation ID '{invocationId}'.");
        _invocations.Remove(invocationId)?.Complete(result);
        return Task.CompletedTask;
    }

    private async Task<CompletionMessage?> InvokeLocalAsync(
        HubClient client, Type type, string method, object?[] args, CancellationToken cancellationToken)
    {
        var invocationId = Backplane.CreateInvocationId(Backplane.Requests.AllocateId());
        var completion = new Completion<CompletionMessage?>();
        if (!_invocations.TryAdd(invocationId, new Invocation(client, type, Requester: null, result => completion.TrySetResult(result))))
            throw new InvalidOperationException(
                $"This server has reached its limit of {PendingInvocations.Capacity} pending client results. "
                + "Cancel invocations that take too long.");
        try
        {
            await client.Connection.WriteAsync(new InvocationMessage(invocationId, method, args), cancellationToken).ConfigureAwait(false);
            return await completion.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _invocations.Remove(invocationId);
        }
    }

    private async Task<CompletionMessage?> InvokeRemoteAsync(
        string connectionId, Type type, string method, object?[] args, CancellationToken cancellationToken)
    {
        if (GetSizeError(args) is { } sizeError)
            throw sizeError;
        var request = await Backplane.CreateRequestAsync(connectionId, cancellationToken).ConfigureAwait(false);
        var invocationId = Backplane.CreateInvocationId(request.Id);
        try
        {
            var payloads = SerializePayloads(new InvocationMessage(invocationId, method, args));
            var message = new HubDatum(HubDatumKind.Invoke, Targets: [connectionId, invocationId], Excluded: [], payloads);
            if (!await Backplane.SendRequestAsync(request, message, cancellationToken).ConfigureAwait(false))
                throw new IOException($"Connection '{SettingText.Visible(connectionId)}' does not exist.");
            var result = await Backplane.WaitForResultAsync(request, connectionId, cancellationToken).ConfigureAwait(false);
            return result is { } payload ? ParseResult(payload, type) : null;
        }
        finally
        {
            Backplane.Requests.Remove(request);
            // Cancel the invocation on the server that owns the connection if no result arrived, or that server became unreachable.
            if ((!request.Result.IsCompleted || request.IsOwnerLost) && request.Recipients.Count > 0)
                Backplane.Post(request.Recipients, new HubDatum(HubDatumKind.Withdraw, Targets: [invocationId], Excluded: [], Payloads: []));
        }
    }

    private CompletionMessage ParseResult(HubPayload result, Type type)
    {
        var bytes = new ReadOnlySequence<byte>(result.Bytes);
        var protocol = Array.Find(_protocols, candidate => candidate.Name == result.Protocol);
        try
        {
            if (protocol is not null && protocol.TryParseMessage(ref bytes, new ResultBinder(type), out var message)
                && message is CompletionMessage completion)
                return completion;
            throw new HubException($"This server cannot parse the client's result as a completion message of the hub protocol {result.Protocol}.");
        }
        catch (InvalidDataException error)
        {
            throw new HubException($"Error trying to deserialize result to {type.Name}. The client returned another type.", error);
        }
    }

    private sealed class ResultBinder(Type type) : IInvocationBinder
    {
        public Type GetReturnType(string invocationId) => type;

        public IReadOnlyList<Type> GetParameterTypes(string methodName) => throw new InvalidDataException(
            "Expected a completion message, but received an invocation.");

        public Type GetStreamItemType(string streamId) => throw new InvalidDataException(
            "Expected a completion message, but received a stream item.");
    }
}
