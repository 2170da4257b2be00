using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Hosting.Driver;
using Mosaik.Jobs;

namespace Mosaik.Hosting;

/// <content>Registers work queues.</content>
public sealed partial class MosaikBuilder
{
    /// <summary>Registers a durable <see cref="WorkQueue{T}"/> for background jobs or events. It requires <c>Mosaik:Replicas</c>.</summary>
    /// <typeparam name="T">The type of the jobs' payload.</typeparam>
    /// <param name="name">The name of the queue, which is also its service key.</param>
    /// <param name="configure">Changes the options, after the settings in <c>Mosaik:Collections:NAME</c> have been applied.</param>
    /// <returns>A builder that adds workers and recurring jobs to the queue.</returns>
    public WorkQueueBuilder<T> AddWorkQueue<T>(string name, Func<WorkQueueOptions, WorkQueueOptions>? configure = null)
    {
        var registration = new WorkQueueRegistration<T>();
        Add("work queue", name, starter =>
        {
            var section = starter.Section.Section("Collections").Section(name);
            var options = Bind(starter, section, new WorkQueueOptions { Format = FormatOf(starter, section) }, "IgnoreLateWrites");
            options = configure?.Invoke(options) ?? options;
            options.Validate();

            // Declare the local workers' consumer groups when opening the queue, so that those groups also receive jobs that are enqueued
            // before the workers start.
            var groups = options.ConsumerGroups.Union(registration.Workers.Select(static worker => worker.Options.ConsumerGroup), StringComparer.Ordinal);
            return starter.Network.Jobs.WorkQueue<T>(name, options with { ConsumerGroups = [.. groups] });
        });
        var component = _registration.Components[^1];
        Services.AddSingleton<IHostedService>(provider => new WorkQueueService<T>(provider, component, registration));
        return new WorkQueueBuilder<T>(Services, registration);
    }
}
