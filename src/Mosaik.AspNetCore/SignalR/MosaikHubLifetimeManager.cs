using System.Reflection;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Mosaik.Hosting.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.SignalR;

/// <summary>
/// Manages a hub that spans several servers. A message is serialized once per hub protocol, delivered to the local clients, and sent to
/// every server that subscribes to a target connection, group or user.
/// </summary>
internal sealed partial class MosaikHubLifetimeManager<THub> : HubLifetimeManager<THub>, IAsyncDisposable, IDisposable
    where THub : Hub
{
    private readonly Invocations _invocations = new();
    private readonly IHubProtocol[] _protocols;
    private readonly long _maxBytesPerClient;
    private readonly int _maxDatumBytes;
    private readonly ILogger _logger;

    public MosaikHubLifetimeManager(
        IServiceProvider services,
        IHubProtocolResolver protocols,
        IOptions<HubOptions> allHubs,
        IOptions<HubOptions<THub>> thisHub,
        IOptions<MosaikSignalROptions> options,
        ILoggerFactory loggers)
    {
        var settings = options.Value;
        settings.Validate();
        var network = services.RequireNode("AddSignalR().AddMosaik()", settings.NodeKey);
        string[] names = [.. thisHub.Value.SupportedProtocols ?? allHubs.Value.SupportedProtocols ?? []];
        _protocols = [.. names.Select(name => protocols.GetProtocol(name, names)).OfType<IHubProtocol>().Distinct()];
        (_maxBytesPerClient, _logger) = (settings.MaxBytesPerClient, loggers.CreateLogger("Mosaik.SignalR"));
        _maxDatumBytes = network.Streams.Options.MaxDatumBytes;
        var hub = typeof(THub).IsGenericType ? null : typeof(THub).GetCustomAttribute<WireNameAttribute>()?.Name.Replace("::", ".", StringComparison.Ordinal);
        Backplane = new Backplane(network, hub ?? typeof(THub).ToString(), _invocations, settings, _logger);
    }

    public HubClients Clients => Backplane.Clients;

    public Backplane Backplane { get; }

    public override Task OnConnectedAsync(HubConnectionContext connection) => Clients.AddAsync(new HubClient(connection, _maxBytesPerClient, _logger));

    public override Task OnDisconnectedAsync(HubConnectionContext connection)
    {
        Clients.Remove(connection.ConnectionId);
        return Task.CompletedTask;
    }

    public override Task SendAllAsync(string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        SendAsync(HubDatumKind.All, [], [], methodName, args, cancellationToken);

    public override Task SendAllExceptAsync(
        string methodName, object?[] args, IReadOnlyList<string> excludedConnectionIds, CancellationToken cancellationToken = default) =>
        SendAsync(HubDatumKind.All, [], Names(excludedConnectionIds), methodName, args, cancellationToken);

    public override Task SendConnectionAsync(string connectionId, string methodName, object?[] args, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(connectionId);

        // With a single local recipient, the caller can wait for the write (backpressure), because no other client is delayed.
        return Clients.Find(connectionId) is { } client
            ? client.Connection.WriteAsync(new InvocationMessage(methodName, args), cancellationToken).AsTask()
            : SendAsync(HubDatumKind.Connections, [HubNames.Canonical(connectionId)], [], methodName, args, cancellationToken);
    }

    public override Task SendConnectionsAsync(
        IReadOnlyList<string> connectionIds, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        SendAsync(HubDatumKind.Connections, Names(connectionIds), [], methodName, args, cancellationToken);

    public override Task SendGroupAsync(string groupName, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        SendGroupExceptAsync(groupName, methodName, args, [], cancellationToken);

    public override Task SendGroupsAsync(
        IReadOnlyList<string> groupNames, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        SendAsync(HubDatumKind.Groups, Names(groupNames), [], methodName, args, cancellationToken);

    public override Task SendGroupExceptAsync(
        string groupName, string methodName, object?[] args, IReadOnlyList<string> excludedConnectionIds, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(groupName);
        return SendAsync(HubDatumKind.Groups, [HubNames.Canonical(groupName)], Names(excludedConnectionIds), methodName, args, cancellationToken);
    }

    public override Task SendUserAsync(string userId, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        SendUsersAsync([userId], methodName, args, cancellationToken);

    public override Task SendUsersAsync(IReadOnlyList<string> userIds, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        SendAsync(HubDatumKind.Users, Names(userIds), [], methodName, args, cancellationToken);

    public override Task AddToGroupAsync(string connectionId, string groupName, CancellationToken cancellationToken = default) =>
        SetMemberAsync(connectionId, groupName, isMember: true, cancellationToken);

    public override Task RemoveFromGroupAsync(string connectionId, string groupName, CancellationToken cancellationToken = default) =>
        SetMemberAsync(connectionId, groupName, isMember: false, cancellationToken);

    public void Dispose() => NodeWork.Block(() => DisposeAsync().AsTask());

    /// <inheritdoc/>
    public ValueTask DisposeAsync() => Backplane.DisposeAsync();

    /// <summary>Normalizes and deduplicates names. Skips null, such as the id of an anonymous user.</summary>
    private static IReadOnlyList<string> Names(IReadOnlyList<string?> names) =>
        names.Count == 0 ? [] : [.. names.OfType<string>().Select(HubNames.Canonical).Distinct(StringComparer.Ordinal)];

    /// <summary>
    /// Returns an exception if the string and byte array arguments alone exceed the size limit, and null otherwise. Checking before
    /// serialization avoids allocating several times the message size. The check applies only if a built-in hub protocol is in use, because
    /// a custom protocol may compress the message.
    /// </summary>
    private DatumTooLargeException? CheckSize(object?[] args)
    {
        var minBytes = 0L;
        foreach (var argument in args.AsSpan())
            minBytes += argument switch { string text => text.Length, byte[] bytes => bytes.Length, _ => 0 };
        return minBytes > _maxDatumBytes && Array.Exists(_protocols, static protocol => protocol.Name is "json" or "messagepack")
            ? DatumTooLargeException.AtLeast(minBytes, _maxDatumBytes)
            : null;
    }

    private HubPayload[] PayloadsOf(HubMessage message)
    {
        var payloads = new HubPayload[_protocols.Length];
        for (var i = 0; i < payloads.Length; i++)
            payloads[i] = new HubPayload(_protocols[i].Name, _protocols[i].GetMessageBytes(message));
        return payloads;
    }

    private Task SendAsync(
        HubDatumKind kind, IReadOnlyList<string> targets, IReadOnlyList<string> excluded, string method, object?[] args, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
            return Task.FromCanceled(cancellationToken);
        if (CheckSize(args) is { } tooLarge)
            return Task.FromException(tooLarge);
        var datum = new HubDatum(kind, targets, excluded, PayloadsOf(new InvocationMessage(method, args)));
        var publishing = Backplane.PublishAsync(datum, cancellationToken);
        if (!publishing.IsFaulted)
            Clients.Deliver(datum); // a message that is too large for the backplane is not delivered locally either
        return publishing;
    }

    /// <summary>As in SignalR without a backplane, an unknown connection is not an error, because it may have just closed.</summary>
    private async Task SetMemberAsync(string connectionId, string groupName, bool isMember, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(connectionId);
        ArgumentNullException.ThrowIfNull(groupName);
        (connectionId, groupName) = (HubNames.Canonical(connectionId), HubNames.Canonical(groupName));
        if (Clients.TrySetMember(connectionId, groupName, isMember, out var routed))
        {
            await routed.WaitAsync(cancellationToken).ConfigureAwait(false);
            return;
        }

        var request = await Backplane.CreateRequestAsync(connectionId, cancellationToken).ConfigureAwait(false);
        try
        {
            var datum = new HubDatum(isMember ? HubDatumKind.Join : HubDatumKind.Leave, [connectionId, groupName], [], []);
            await Backplane.SendRequestAsync(request, datum, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            Backplane.Requests.Remove(request);
        }
    }
}
