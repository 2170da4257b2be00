using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Groups;
using Mosaik.Hosting.Driver;
using Mosaik.Jobs;

namespace Mosaik.Hosting;

/// <content>Registers work queues.</content>
public sealed partial class MosaikBuilder
{
    /// <summary>Registers a durable <see cref="WorkQueue{T}"/> for background jobs or events. Its members require <c>Mosaik:Replicas</c>.</summary>
    /// <remarks>Each module can call this method with the same name. The calls share one queue, and their callbacks apply in order.</remarks>
    /// <typeparam name="T">The type of the jobs' payload.</typeparam>
    /// <param name="name">The name of the queue, which is also its service key.</param>
    /// <param name="configure">Changes the options, after the settings in <c>Mosaik:Collections:NAME</c> have been applied.</param>
    /// <returns>A builder that adds workers and recurring jobs to the queue.</returns>
    public WorkQueueBuilder<T> AddWorkQueue<T>(string name, Func<WorkQueueOptions, WorkQueueOptions>? configure = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        if (!_registration.WorkQueues.TryGetValue(name, out var untypedRegistration))
            _registration.WorkQueues.Add(name, untypedRegistration = RegisterWorkQueue<T>(name));
        var registration = untypedRegistration as WorkQueueRegistration<T> ?? throw new InvalidOperationException(
            $"The work queue \"{name}\" was added with two payload types. Use their common base class, and call AddHandler for each type.");
        if (configure is not null)
            registration.Configurations.Add(configure);
        return new WorkQueueBuilder<T>(Services, registration);
    }

    private WorkQueueRegistration<T> RegisterWorkQueue<T>(string name)
    {
        var registration = new WorkQueueRegistration<T>();
        Add("work queue", name, starter =>
        {
            var section = starter.Section.GetSection("Collections").GetSection(name);

            // Queues share this section with collections. The last argument names a collection setting that is not rejected as unknown.
            var options = Bind(starter, section, new WorkQueueOptions { Format = ReadFormat(starter, section) }, "IgnoreLateWrites");
            options = Configure(options);
            options.Validate();

            // Declare the local workers' consumer groups when opening the queue, so that those groups also receive jobs that are enqueued
            // before the workers start.
            var localGroups = registration.Handlers.Select(static handler => handler.ConsumerGroup).Distinct(StringComparer.Ordinal).ToList();
            var workers = options.Role == GroupRole.Client || starter.Services.IsDesignTime ? [] : localGroups.ConvertAll(registration.GetWorkerOptions);
            var groups = options.ConsumerGroups.Union(localGroups, StringComparer.Ordinal);
            var queue = starter.Network.Jobs.WorkQueue<T>(name, options with { ConsumerGroups = [.. groups] });
            foreach (var worker in workers)
                queue.Driver.DeclareWorker(worker);
            foreach (var source in registration.HeaderSources)
                queue.HeaderSource += headers => source(starter.Services, headers);
            return queue;
        }, (component, _) => component with { ReadReplication = ReadReplication<WorkQueueOptions>("Collections", name, Configure) });
        var added = _registration.Components[^1]; // the queue, which Add has just appended
        Services.AddSingleton<IHostedService>(provider => new WorkQueueService<T>(provider, _registration, added, registration));
        return registration;

        WorkQueueOptions Configure(WorkQueueOptions options) =>
            registration.Configurations.Aggregate(options, static (current, configure) => configure(current) ?? current);
    }
}
