using Mosaik.Diagnostics;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams.Driver;
using Mosaik.Streams.Driver.Sharing;
using Mosaik.Streams.Protocol.Sharing;

namespace Mosaik.Streams;

/// <content>Runs this node's members of shared subscriptions.</content>
public sealed partial class NetworkStreams
{
    private readonly List<IMemberDriver> _members = [];

    /// <summary>
    /// Runs a member of a shared subscription on this node, until it is canceled or the node stops. Each message of the stream goes to one
    /// member, and is delivered again if that member fails before its handler returns.
    /// </summary>
    /// <typeparam name="T">The message type. It is serialized by reflection unless it has <c>[GenerateShape]</c>.</typeparam>
    /// <param name="handler">Handles a message, as described for <see cref="IStreamHandler{T}.HandleAsync"/>.</param>
    /// <param name="options">The subscription's name and key, and the settings of this member.</param>
    /// <param name="cancellationToken">Stops the member, which finishes its running handlers and returns its other messages.</param>
    /// <returns>A task that completes when all handlers have returned. Cancellation completes it normally.</returns>
    /// <exception cref="MosaikConfigurationException">An option is invalid. The message names it.</exception>
    /// <exception cref="InvalidOperationException">This node already runs a member of the subscription.</exception>
    /// <exception cref="NotSupportedException">The message type cannot be serialized.</exception>
    /// <exception cref="NetworkClosedException">The node is stopping or has stopped.</exception>
    /// <exception cref="System.Threading.Channels.ChannelClosedException">The node has failed.</exception>
    public Task ProcessAsync<T>(
        Func<StreamMessage<T>, CancellationToken, Task> handler, SharedSubscriptionOptions<T> options, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(handler);
        ArgumentNullException.ThrowIfNull(options);
        options.Validate();
        if (cancellationToken.IsCancellationRequested)
            return Task.CompletedTask;
        lock (_lock)
        {
            var stream = ResolveId<T>(options.Consumer.StreamId);
            if (_members.Exists(other => other.Stream == stream && other.Name == options.Name))
            {
                throw new InvalidOperationException($"This node already runs a member of the shared subscription \"{options.Name}\" of stream "
                    + $"{stream.Describe()}. Raise Concurrency instead, or wait until that member has stopped.");
            }

            ConsumerDriver<T>? consumer = null;
            var member = new MemberDriver<T>(_context, stream, options, handler, consumerOptions => consumer = AddConsumer(consumerOptions), RemoveMember);
            _members.Add(member);
            if (consumer is { Rules.IsEmpty: true })
                _context.Subscriptions.Add(member, consumer.StreamId);
            return member.StartAsync(cancellationToken);
        }
    }

    /// <summary>Runs a member of a shared subscription of the stream with an explicit name or id.</summary>
    /// <inheritdoc cref="ProcessAsync{T}(Func{StreamMessage{T}, CancellationToken, Task}, SharedSubscriptionOptions{T}, CancellationToken)"/>
    /// <param name="streamId">The stream's id or name. It overrides the id in the options.</param>
    /// <param name="handler">Handles a message, as described for <see cref="IStreamHandler{T}.HandleAsync"/>.</param>
    /// <param name="options">The subscription's name and key, and the settings of this member.</param>
    /// <param name="cancellationToken">Stops the member, which finishes its running handlers and returns its other messages.</param>
    /// <example>
    /// <code>
    /// await network.Streams.ProcessAsync&lt;Reading&gt;(
    ///     "readings", (message, token) => CheckAsync(message.Value, token), new() { Name = "alerts", Key = r => r.DeviceId }, stoppingToken);
    /// </code>
    /// </example>
    public Task ProcessAsync<T>(
        StreamId streamId, Func<StreamMessage<T>, CancellationToken, Task> handler, SharedSubscriptionOptions<T> options,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        options.Validate();
        return ProcessAsync(handler, options with { Consumer = options.Consumer with { StreamId = streamId } }, cancellationToken);
    }

    /// <summary>This node's members of shared subscriptions, oldest first.</summary>
    internal IMemberDriver[] GetMembers()
    {
        lock (_lock)
            return [.. _members];
    }

    /// <summary>Returns the shared subscriptions of the streams that this node produces.</summary>
    internal List<SharedSubscriptionState> GetSharedSubscriptions()
    {
        lock (_lock)
            return [.. _producers.Values.SelectMany(static producer => producer.SharedSubscriptions).OrderBy(static subscription => subscription.Stream)];
    }

    private IEnumerable<Finding> DiagnoseSharing() => GetSharedSubscriptions().SelectMany(SharingHealth.Diagnose).Concat(
        from member in GetMembers()
        from refusal in member.RefusingProducers.Take(1)
        select SharingHealth.CreateRefusal(member.Stream, member.Name, refusal.Producer, refusal.Problem));

    private void RemoveMember(IMemberDriver member)
    {
        _context.Subscriptions.Remove(member);
        lock (_lock)
            _members.Remove(member);
    }
}
