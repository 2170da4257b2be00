using System.Diagnostics.CodeAnalysis;
using Cronos;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Mosaik.Hosting.Driver;
using Mosaik.Jobs;
using Mosaik.Networking;

namespace Mosaik.Hosting;

/// <summary>Adds workers and recurring jobs to a work queue. Returned by <see cref="MosaikBuilder.AddWorkQueue{T}"/>.</summary>
/// <typeparam name="T">The type of the jobs' payload.</typeparam>
public sealed class WorkQueueBuilder<T>
{
    private readonly IServiceCollection _services;
    private readonly WorkQueueRegistration<T> _registration;

    internal WorkQueueBuilder(IServiceCollection services, WorkQueueRegistration<T> registration) => (_services, _registration) = (services, registration);

    /// <summary>
    /// Runs a worker on every replica while the host is running. Each attempt to process a job has its own dependency injection scope.
    /// </summary>
    /// <typeparam name="TWorker">The handler. It is registered as a scoped service, unless it is already registered.</typeparam>
    /// <param name="concurrency">The maximum number of jobs that each replica runs concurrently.</param>
    /// <param name="consumerGroup">
    /// The consumer group. Each group receives every job, so use a separate group for each subscribing service.
    /// </param>
    /// <param name="configure">Changes the remaining worker options, such as the retry policy.</param>
    /// <returns>This builder.</returns>
    /// <exception cref="InvalidOperationException">The consumer group already has a worker in this application.</exception>
    public WorkQueueBuilder<T> AddWorker<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TWorker>(
        int concurrency = 1, string consumerGroup = "default", Func<WorkerOptions, WorkerOptions>? configure = null)
        where TWorker : class, IWorker<T>
    {
        var options = new WorkerOptions { Concurrency = concurrency, ConsumerGroup = consumerGroup };
        options = configure?.Invoke(options) ?? options;
        options.Validate();
        if (_registration.Workers.Exists(other => other.Options.ConsumerGroup == options.ConsumerGroup))
            throw new InvalidOperationException(
                $"The consumer group \"{options.ConsumerGroup}\" already has a worker, so {typeof(TWorker).Name} would receive only some of the jobs. "
                + "Give each worker its own consumerGroup.");
        _services.TryAddScoped<TWorker>();
        _registration.Workers.Add((options, static scope => scope.GetRequiredService<TWorker>()));
        return this;
    }

    /// <summary>Enqueues a job on a cron schedule, once per occurrence across all replicas.</summary>
    /// <remarks>The runs of a recurring job never overlap. If occurrences are missed during an outage, one job is enqueued afterwards.</remarks>
    /// <param name="name">The name of the recurring job, with up to 64 characters. It is also the ordering key of its jobs.</param>
    /// <param name="cron">A cron expression with five fields, such as <c>0 3 * * *</c>, or with six fields if it starts with seconds.</param>
    /// <param name="createValue">Creates the payload from the scheduled time. Several replicas may call it for the same occurrence.</param>
    /// <param name="timeZone">The time zone of the expression, or null for UTC.</param>
    /// <returns>This builder.</returns>
    /// <exception cref="ArgumentException">The expression is invalid or never occurs, or the name is already used.</exception>
    public WorkQueueBuilder<T> AddRecurringJob(string name, string cron, Func<DateTimeOffset, T> createValue, TimeZoneInfo? timeZone = null)
    {
        ArgumentNullException.ThrowIfNull(name);
        ArgumentException.ThrowIfNullOrWhiteSpace(cron);
        ArgumentNullException.ThrowIfNull(createValue);
        OptionCheck.Name(name, nameof(name));
        var (expression, zone) = (Parse(cron), timeZone ?? TimeZoneInfo.Utc);
        if (expression.GetNextOccurrence(DateTimeOffset.UnixEpoch, zone) is null)
            throw new ArgumentException($"The cron expression \"{cron}\" never occurs. Check its day and month.", nameof(cron));
        if (_registration.Schedules.Exists(other => other.Name == name))
            throw new ArgumentException($"The recurring job \"{name}\" was added twice.", nameof(name));
        _registration.Schedules.Add((name, (queue, stop) => queue.RecurAsync(name, $"{zone.Id} {cron}", after => expression.GetNextOccurrence(after, zone), createValue, stop)));
        return this;
    }

    private static CronExpression Parse(string cron)
    {
        try
        {
            var fields = cron.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries).Length;
            return CronExpression.Parse(cron, fields == 6 ? CronFormat.IncludeSeconds : CronFormat.Standard);
        }
        catch (Exception error) when (error is FormatException or MissingSeedException)
        {
            throw new ArgumentException($"\"{cron}\" must be a cron expression with five or six fields, such as \"0 3 * * *\". {error.Message}", nameof(cron), error);
        }
    }
}
