using System.Collections.Concurrent;
using Microsoft.AspNetCore.SignalR;
using Mosaik.Streams;
using Clients = System.Collections.Concurrent.ConcurrentDictionary<string, Mosaik.AspNetCore.SignalR.HubClient>;

namespace Mosaik.AspNetCore.SignalR;

/// <summary>Indexes this server's connections to one hub by id, group and user. Changes take a lock; deliveries are lock-free.</summary>
/// <param name="broadcast">
/// The backplane, which carries messages (<see cref="HubDatum"/>) between servers. Each connection, group and user has a topic. Each local
/// client holds one reference-counted subscription to each of its topics, so that other servers route its messages here.
/// </param>
internal sealed class HubClients(Broadcast<HubDatum> broadcast)
{
    private readonly Lock _lock = new();
    private readonly Clients _connections = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, Clients> _groups = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, Clients> _users = new(StringComparer.Ordinal);

    /// <summary>Whether a group or user of this name has a connection to this server.</summary>
    public bool HasGroupOrUser(string name) => _groups.ContainsKey(name) || _users.ContainsKey(name);

    public HubClient? Find(string connectionId) => _connections.GetValueOrDefault(connectionId);

    /// <summary>Adds a client. The task completes when all servers route the messages for the connection and its user to this server.</summary>
    public Task AddAsync(HubClient client)
    {
        lock (_lock)
        {
            Remove(client.Id);
            _connections[client.Id] = client;
            var routingUpdate = SubscribeAsync(HubDatumKind.Connections, client.Id);
            if (client.User is not { Length: > 0 } user)
                return routingUpdate;
            AddToIndex(_users, user, client);
            return Task.WhenAll(routingUpdate, SubscribeAsync(HubDatumKind.Users, user));
        }
    }

    public void Remove(string connectionId)
    {
        lock (_lock)
        {
            if (!_connections.TryRemove(connectionId, out var client))
                return;
            Unsubscribe(HubDatumKind.Connections, connectionId);
            if (client.User is { Length: > 0 } user)
            {
                RemoveFromIndex(_users, user, client);
                Unsubscribe(HubDatumKind.Users, user);
            }

            foreach (var group in client.Groups)
            {
                RemoveFromIndex(_groups, group, client);
                Unsubscribe(HubDatumKind.Groups, group);
            }
        }
    }

    /// <summary>
    /// Changes a group membership immediately. Returns false if the connection is not local. <paramref name="routingUpdate"/> completes when all
    /// servers route messages according to the change.
    /// </summary>
    public bool TrySetMembership(string connectionId, string group, bool isMember, out Task routingUpdate)
    {
        routingUpdate = Task.CompletedTask;
        lock (_lock)
        {
            if (!_connections.TryGetValue(connectionId, out var client))
                return false;

            // Subscribe even if the client is already a member, because the caller must wait if the earlier subscription has not reached
            // all servers yet. Then release the earlier subscription, which is now either a duplicate or no longer needed.
            if (isMember)
                routingUpdate = SubscribeAsync(HubDatumKind.Groups, group);
            if (client.Groups.Contains(group))
                Unsubscribe(HubDatumKind.Groups, group);

            if (isMember && client.Groups.Add(group))
                AddToIndex(_groups, group, client);
            else if (!isMember && client.Groups.Remove(group))
                RemoveFromIndex(_groups, group, client);
            return true;
        }
    }

    /// <summary>
    /// Delivers a message to its local recipients. A client that is in two of the target groups receives the message twice, as in SignalR
    /// without a backplane.
    /// </summary>
    public void Deliver(HubDatum message)
    {
        var delivery = new Delivery(message);
        if (message.Kind == HubDatumKind.All)
            delivery.SendTo(_connections);
        for (var i = 0; i < message.Targets.Count; i++)
        {
            var target = HubNames.Normalize(message.Targets[i]); // hashes an overlong or malformed name
            if (message.Kind == HubDatumKind.Connections && _connections.TryGetValue(target, out var client))
                delivery.SendTo(client);
            else if (message.Kind == HubDatumKind.Groups && _groups.TryGetValue(target, out var members))
                delivery.SendTo(members);
            else if (message.Kind == HubDatumKind.Users && _users.TryGetValue(target, out var connections))
                delivery.SendTo(connections);
        }
    }

    public static SerializedHubMessage ToHubMessage(HubPayload[] payloads) =>
        new(Array.ConvertAll(payloads, static payload => new SerializedMessage(payload.Protocol, payload.Bytes)));

    private static void AddToIndex(ConcurrentDictionary<string, Clients> index, string key, HubClient client) =>
        index.GetOrAdd(key, static _ => new Clients(concurrencyLevel: 1, capacity: 1, StringComparer.Ordinal))[client.Id] = client;

    private static void RemoveFromIndex(ConcurrentDictionary<string, Clients> index, string key, HubClient client)
    {
        if (index.TryGetValue(key, out var clients) && clients.TryRemove(client.Id, out _) && clients.IsEmpty)
            index.TryRemove(key, out _);
    }

    private Task SubscribeAsync(HubDatumKind kind, string name) => broadcast.SubscribeAsync(HubNames.GetTopic(kind, name)).AsTask();

    private void Unsubscribe(HubDatumKind kind, string name) => broadcast.Unsubscribe(HubNames.GetTopic(kind, name));

    /// <summary>Delivers one message. It allocates nothing unless this server has a recipient.</summary>
    private struct Delivery(HubDatum message)
    {
        private SerializedHubMessage? _serializedMessage;
        private HashSet<string>? _excludedIds;

        public void SendTo(Clients clients)
        {
            foreach (var (_, client) in clients)
                SendTo(client);
        }

        public void SendTo(HubClient client)
        {
            if (message.Excluded.Count > 0)
            {
                _excludedIds ??= new(message.Excluded, StringComparer.Ordinal);
                if (_excludedIds.Contains(client.Id))
                    return;
            }

            client.Post(_serializedMessage ??= ToHubMessage(message.Payloads), message.Payloads); // the payloads supply the message's size
        }
    }
}
