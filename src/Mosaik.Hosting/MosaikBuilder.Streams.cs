using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Mosaik.Hosting.Driver;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Hosting;

/// <content>Registers stream producers, consumers and handlers.</content>
public sealed partial class MosaikBuilder
{
    /// <summary>Adds a producer that publishes to a stream, injected as <see cref="Producer{T}"/>.</summary>
    /// <param name="stream">The stream's name. Null derives it from the wire name of <typeparamref name="T"/>.</param>
    /// <param name="configure">Changes the producer options. Null keeps the defaults.</param>
    /// <typeparam name="T">The message type.</typeparam>
    /// <returns>This builder.</returns>
    public MosaikBuilder AddProducer<T>(string? stream = null, Func<ProducerOptions<T>, ProducerOptions<T>>? configure = null) =>
        Add("producer", stream ?? typeof(T).Name, starter =>
        {
            var options = new ProducerOptions<T> { StreamId = stream is null ? (StreamId?)null : StreamId.From(stream) };
            return starter.Network.Streams.Produce(configure?.Invoke(options) ?? options);
        });

    /// <summary>
    /// Adds a consumer that subscribes to a stream, injected as <see cref="Consumer{T}"/>. The subscription starts with
    /// the host, so its producers wait if the application does not read from the consumer.
    /// </summary>
    /// <param name="stream">The stream's name. Null derives it from the wire name of <typeparamref name="T"/>.</param>
    /// <param name="configure">Changes the consumer options. Null keeps the defaults.</param>
    /// <typeparam name="T">The message type.</typeparam>
    /// <returns>This builder.</returns>
    public MosaikBuilder AddConsumer<T>(string? stream = null, Func<ConsumerOptions<T>, ConsumerOptions<T>>? configure = null) =>
        Add("consumer", stream ?? typeof(T).Name, starter =>
        {
            var options = new ConsumerOptions<T> { StreamId = stream is null ? (StreamId?)null : StreamId.From(stream) };
            return starter.Network.Streams.Consume(configure?.Invoke(options) ?? options);
        });

    /// <summary>
    /// Makes this replica a member of a shared subscription, from when its data is ready until the host stops. Each message of the stream goes to
    /// the handler of one member.
    /// </summary>
    /// <param name="stream">The stream's name. Null derives it from the wire name of <typeparamref name="T"/>.</param>
    /// <param name="configure">Sets the subscription's name, and optionally its key and the other options.</param>
    /// <typeparam name="T">The message type.</typeparam>
    /// <typeparam name="THandler">
    /// The handler. One instance gets all messages, so that it can keep state. If it depends on a scoped service, or you register it as a scoped or
    /// transient service, each message has its own scope and instance.
    /// </typeparam>
    /// <returns>This builder.</returns>
    /// <exception cref="MosaikConfigurationException">An option is invalid. The message names it.</exception>
    /// <exception cref="InvalidOperationException">The shared subscription already has a handler.</exception>
    public MosaikBuilder AddStreamHandler<T, [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] THandler>(
        string? stream, Func<SharedSubscriptionOptions<T>, SharedSubscriptionOptions<T>> configure)
        where THandler : class, IStreamHandler<T>
    {
        ArgumentNullException.ThrowIfNull(configure);
        var options = configure(new SharedSubscriptionOptions<T> { Name = "" });
        options.Validate();
        if (stream is not null)
            options = options with { Consumer = options.Consumer with { StreamId = StreamId.From(stream) } };
        var (node, services) = (_registration, Services);
        var identity = new HostedStreamHandler(node, options.Consumer.StreamId ?? WireNames.Of<T>(), options.Name);
        if (services.Any(service => !service.IsKeyedService && identity.Equals(service.ImplementationInstance)))
            throw new InvalidOperationException($"The shared subscription \"{options.Name}\" already has a handler in this application. Give each handler its own name.");
        services.AddSingleton(identity);

        // The container would validate a registered class as a singleton, even if the application later registers it as scoped.
        services.TryAddSingleton(StreamHandlerService<T, THandler>.Create);
        services.AddKeyedScoped(identity, static (provider, _) => StreamHandlerService<T, THandler>.Create(provider));
        services.AddSingleton<IHostedService>(provider => new StreamHandlerService<T, THandler>(provider, services, identity, options));
        return this;
    }
}
