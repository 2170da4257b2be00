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
    private readonly PendingInvocations _invocations = new();
    private readonly IHubProtocol[] _protocols;
    private readonly long _maxBytesPerClient;
    private readonly int _maxMessageBytes;
    private readonly ILogger _logger;

    public MosaikHubLifetimeManager(
        IServiceProvider services,
        IHubProtocolResolver protocols,
        IOptions<HubOptions> globalHubOptions,
        IOptions<HubOptions<THub>> hubOptions,
        IOptions<MosaikSignalROptions> options,
        ILoggerFactory loggers)
    {
        var settings = options.Value;
        settings.Validate();
        var network = services.RequireNode("AddSignalR().AddMosaik()", settings.NodeKey);
        string[] names = [.. hubOptions.Value.SupportedProtocols ?? globalHubOptions.Value.SupportedProtocols ?? []];
        _protocols = [.. names.Select(name => protocols.GetProtocol(name, names)).OfType<IHubProtocol>().Distinct()];
        _maxBytesPerClient = settings.MaxBytesPerClient;
        _logger = loggers.CreateLogger("Mosaik.SignalR");
        _maxMessageBytes = network.Streams.Options.MaxDatumBytes;

        // Servers find each other by the hub's type name. [WireName] overrides that name, and may use the Rust separator "::".
        var nameAttribute = typeof(THub).IsGenericType ? null : typeof(THub).GetCustomAttribute<WireNameAttribute>();
        var hubName = nameAttribute?.Name.Replace("::", ".", StringComparison.Ordinal);
        Backplane = new Backplane(network, hubName ?? typeof(THub).ToString(), _invocations, settings, _logger);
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
        SendAsync(HubDatumKind.All, [], NormalizeNames(excludedConnectionIds), methodName, args, cancellationToken);

    public override Task SendConnectionAsync(string connectionId, string methodName, object?[] args, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(connectionId);

        // With a single local recipient, the caller can wait for the write (backpressure), because no other client is delayed.
        return Clients.Find(connectionId) is { } client
            ? client.Connection.WriteAsync(new InvocationMessage(methodName, args), cancellationToken).AsTask()
            : SendAsync(HubDatumKind.Connections, [HubNames.Normalize(connectionId)], [], methodName, args, cancellationToken);
    }

    public override Task SendConnectionsAsync(
        IReadOnlyList<string> connectionIds, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        SendAsync(HubDatumKind.Connections, NormalizeNames(connectionIds), [], methodName, args, cancellationToken);

    public override Task SendGroupAsync(string groupName, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        SendGroupExceptAsync(groupName, methodName, args, [], cancellationToken);

    public override Task SendGroupsAsync(
        IReadOnlyList<string> groupNames, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        SendAsync(HubDatumKind.Groups, NormalizeNames(groupNames), [], methodName, args, cancellationToken);

    public override Task SendGroupExceptAsync(
        string groupName, string methodName, object?[] args, IReadOnlyList<string> excludedConnectionIds, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(groupName);
        return SendAsync(HubDatumKind.Groups, [HubNames.Normalize(groupName)], NormalizeNames(excludedConnectionIds), methodName, args, cancellationToken);
    }

    public override Task SendUserAsync(string userId, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        SendUsersAsync([userId], methodName, args, cancellationToken);

    public override Task SendUsersAsync(IReadOnlyList<string> userIds, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        SendAsync(HubDatumKind.Users, NormalizeNames(userIds), [], methodName, args, cancellationToken);

    public override Task AddToGroupAsync(string connectionId, string groupName, CancellationToken cancellationToken = default) =>
        SetMembershipAsync(connectionId, groupName, isMember: true, cancellationToken);

    public override Task RemoveFromGroupAsync(string connectionId, string groupName, CancellationToken cancellationToken = default) =>
        SetMembershipAsync(connectionId, groupName, isMember: false, cancellationToken);

    public void Dispose() => NodeWork.Block(() => DisposeAsync().AsTask());

    public ValueTask DisposeAsync() => Backplane.DisposeAsync();

    /// <summary>Replaces overlong or malformed names with their hashes, and removes duplicates and nulls (anonymous users).</summary>
    private static IReadOnlyList<string> NormalizeNames(IReadOnlyList<string?> names) =>
        names.Count == 0 ? [] : [.. names.OfType<string>().Select(HubNames.Normalize).Distinct(StringComparer.Ordinal)];

    /// <summary>
    /// Returns an exception if the string and byte array arguments alone exceed the size limit, and null otherwise. Checking before
    /// serialization avoids allocating several times the message size. The check applies only if a built-in hub protocol is in use, because
    /// a custom protocol may compress the message.
    /// </summary>
    private DatumTooLargeException? GetSizeError(object?[] args)
    {
        var minBytes = 0L;
        foreach (var argument in args.AsSpan())
            minBytes += argument switch { string text => text.Length, byte[] bytes => bytes.Length, _ => 0 };
        return minBytes > _maxMessageBytes && Array.Exists(_protocols, static protocol => protocol.Name is "json" or "messagepack")
            ? DatumTooLargeException.FromMinimumSize(minBytes, _maxMessageBytes)
            : null;
    }

    private HubPayload[] SerializePayloads(HubMessage message)
    {
        var payloads = new HubPayload[_protocols.Length];
        for (var i = 0; i < payloads.Length; i++)
            payloads[i] = new HubPayload(_protocols[i].Name, _protocols[i].GetMessageBytes(message));
        return payloads;
    }

    private Task SendAsync(
        HubDatumKind kind, IReadOnlyList<string> targets, IReadOnlyList<string> excludedIds, string method, object?[] args, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
            return Task.FromCanceled(cancellationToken);
        if (GetSizeError(args) is { } sizeError)
            return Task.FromException(sizeError);
        var message = new HubDatum(kind, targets, excludedIds, SerializePayloads(new InvocationMessage(method, args)));
        var publishTask = Backplane.PublishAsync(message, cancellationToken);
        if (!publishTask.IsFaulted)
            Clients.Deliver(message); // a message that is too large for the backplane is not delivered locally either
        return publishTask;
    }

    /// <summary>As in SignalR without a backplane, an unknown connection is not an error, because it may have just closed.</summary>
    private async Task SetMembershipAsync(string connectionId, string groupName, bool isMember, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(connectionId);
        ArgumentNullException.ThrowIfNull(groupName);
        (connectionId, groupName) = (HubNames.Normalize(connectionId), HubNames.Normalize(groupName));
        if (Clients.TrySetMembership(connectionId, groupName, isMember, out var routingUpdate))
        {
            await routingUpdate.WaitAsync(cancellationToken).ConfigureAwait(false); // until all servers know of the change
            return;
        }

        // The connection is not local, so ask the server that has it.
        var request = await Backplane.CreateRequestAsync(connectionId, cancellationToken).ConfigureAwait(false);
        try
        {
            var message = new HubDatum(isMember ? HubDatumKind.Join : HubDatumKind.Leave, [connectionId, groupName], [], []);
            await Backplane.SendRequestAsync(request, message, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            Backplane.Requests.Remove(request);
        }
    }
}
