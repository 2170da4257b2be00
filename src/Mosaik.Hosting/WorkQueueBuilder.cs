using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Mosaik.Hosting.Driver;
using Mosaik.Jobs;
using Mosaik.Jobs.Protocol.Schedules;
using Mosaik.Networking;
using Mosaik.Postcard;

namespace Mosaik.Hosting;

/// <summary>Adds handlers, middleware and recurring jobs to a work queue. Returned by <see cref="MosaikBuilder.AddWorkQueue{T}"/>.</summary>
/// <typeparam name="T">The type of the jobs' payload.</typeparam>
public sealed class WorkQueueBuilder<T>
{
    private readonly IServiceCollection _services;
    private readonly WorkQueueRegistration<T> _registration;

    internal WorkQueueBuilder(IServiceCollection services, WorkQueueRegistration<T> registration) => (_services, _registration) = (services, registration);

    /// <summary>
    /// Runs a worker on every ready replica. The worker receives all jobs whose type has no handler from <c>AddHandler</c>. Each attempt has
    /// its own dependency injection scope.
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
        _services.TryAddScoped<TWorker>();
        return Add(new(options.ConsumerGroup, typeof(T), typeof(TWorker), RunAsync) { Options = options });

        static Task RunAsync(IServiceProvider scope, Job<T> job, CancellationToken cancellationToken) =>
            scope.GetRequiredService<TWorker>().RunAsync(job, cancellationToken);
    }

    /// <summary>Adds the handler for one type of job. The handlers of a consumer group share one worker; see <see cref="ConfigureWorker"/>.</summary>
    /// <remarks>
    /// If <typeparamref name="T"/> declares the handlers' types with <c>JsonDerivedType</c>, a named consumer group receives only those types.
    /// Other groups receive all types. A job without a handler is then offered to other replicas for about an hour, and becomes a dead letter.
    /// </remarks>
    /// <typeparam name="TJob">The class of the payload. The handler also receives derived classes that have no handler.</typeparam>
    /// <typeparam name="THandler">The handler. It is registered as a scoped service, unless it is already registered.</typeparam>
    /// <param name="configure">Changes the retry policy and the timeout for this type.</param>
    /// <param name="consumerGroup">The consumer group. Use a separate group for each subscribing service.</param>
    /// <returns>This builder.</returns>
    /// <exception cref="InvalidOperationException">The consumer group already has a handler for the type, or the type is an interface.</exception>
    public WorkQueueBuilder<T> AddHandler<TJob, [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] THandler>(
        Func<WorkerOptions, WorkerOptions>? configure = null, string consumerGroup = "default")
        where TJob : T
        where THandler : class, IWorker<TJob>
    {
        ArgumentNullException.ThrowIfNull(consumerGroup);
        OptionCheck.RequireValidName(consumerGroup, nameof(consumerGroup));
        if (typeof(TJob).IsInterface && typeof(TJob) != typeof(T))
            throw new InvalidOperationException($"The job type {typeof(TJob).GetDisplayName()} must be a class, because a payload can implement several interfaces.");
        _services.TryAddScoped<THandler>();
        return Add(new(consumerGroup, typeof(TJob), typeof(THandler), RunAsync) { Configure = configure });

        static Task RunAsync(IServiceProvider scope, Job<T> job, CancellationToken cancellationToken) =>
            scope.GetRequiredService<THandler>().RunAsync(job.Cast<TJob>(), cancellationToken);
    }

    /// <summary>Changes the options that all handlers of a consumer group share, such as the concurrency and the default retry policy.</summary>
    /// <param name="configure">Changes the options. Several calls apply in order.</param>
    /// <param name="consumerGroup">The consumer group.</param>
    /// <returns>This builder.</returns>
    public WorkQueueBuilder<T> ConfigureWorker(Func<WorkerOptions, WorkerOptions> configure, string consumerGroup = "default")
    {
        ArgumentNullException.ThrowIfNull(configure);
        ArgumentNullException.ThrowIfNull(consumerGroup);
        _registration.WorkerConfigurations.Add((consumerGroup, configure));
        return this;
    }

    /// <summary>Adds middleware around all handlers of the queue. The first middleware is the outermost, and adding a type again has no effect.</summary>
    /// <typeparam name="TMiddleware">The middleware. It is registered as a scoped service, unless it is already registered.</typeparam>
    /// <returns>This builder.</returns>
    public WorkQueueBuilder<T> AddMiddleware<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TMiddleware>()
        where TMiddleware : class, IJobMiddleware<T>
    {
        _services.TryAddScoped<TMiddleware>();
        if (!_registration.Middleware.Contains(typeof(TMiddleware)))
            _registration.Middleware.Add(typeof(TMiddleware));
        return this;
    }

    /// <summary>Adds headers, such as the current tenant, to the jobs and stored schedules that the application creates.</summary>
    /// <param name="addHeaders">
    /// Receives the root service provider and the headers. The callback runs in the caller's execution context, so it can use
    /// <c>IHttpContextAccessor</c>. For a recurring job, the callback runs outside any request.
    /// <see cref="JobOptions.Headers"/> overrides the values.
    /// </param>
    /// <returns>This builder.</returns>
    public WorkQueueBuilder<T> AddHeaders(Action<IServiceProvider, IDictionary<string, string>> addHeaders)
    {
        ArgumentNullException.ThrowIfNull(addHeaders);
        _registration.HeaderSources.Add(addHeaders);
        return this;
    }

    /// <summary>Enqueues a job on a cron schedule, once per occurrence across all replicas.</summary>
    /// <remarks>The runs of a recurring job never overlap. If occurrences are missed during an outage, one job is enqueued afterwards.</remarks>
    /// <param name="name">The name of the recurring job, with up to 64 characters. It is also the ordering key of its jobs.</param>
    /// <param name="cron">
    /// A cron expression with five fields, such as <c>0 3 * * *</c>, or with six fields if it starts with seconds.
    /// A schedule with <c>@manual</c> runs only when it is triggered.
    /// </param>
    /// <param name="createValue">Creates the payload from the scheduled time. Several replicas may call it for the same occurrence.</param>
    /// <param name="timeZone">The time zone of the expression, or null for UTC.</param>
    /// <returns>This builder.</returns>
    /// <exception cref="ArgumentException">The expression is invalid or never occurs, or the name is already used.</exception>
    public WorkQueueBuilder<T> AddRecurringJob(string name, string cron, Func<DateTimeOffset, T> createValue, TimeZoneInfo? timeZone = null) =>
        AddRecurringJob(name, cron, createValue, timeZone, new ScheduleOptions());

    /// <summary>Enqueues a job on a cron schedule, with policies for missed and overlapping runs.</summary>
    /// <param name="name">The name of the recurring job, with up to 64 characters.</param>
    /// <param name="cron">
    /// A cron expression with five fields, or with six fields if it starts with seconds.
    /// A schedule with <c>@manual</c> runs only when it is triggered.
    /// </param>
    /// <param name="createValue">Creates the payload from the scheduled time. Several replicas may call it for the same occurrence.</param>
    /// <param name="timeZone">The time zone of the expression, or null for UTC.</param>
    /// <param name="options">The policies and headers.</param>
    /// <returns>This builder.</returns>
    /// <exception cref="ArgumentException">The expression is invalid or never occurs, or the name is already used.</exception>
    public WorkQueueBuilder<T> AddRecurringJob(string name, string cron, Func<DateTimeOffset, T> createValue, TimeZoneInfo? timeZone, ScheduleOptions options)
    {
        ArgumentNullException.ThrowIfNull(createValue);
        ArgumentNullException.ThrowIfNull(options);
        if (_registration.Schedules.Exists(other => other.Schedule.Name == name))
            throw new ArgumentException($"The recurring job \"{name}\" was added twice.", nameof(name));
        _registration.Schedules.Add((ScheduleDeclaration.Create(name, cron, timeZone, options), createValue));
        return this;
    }

    private WorkQueueBuilder<T> Add(JobHandler<T> handler)
    {
        if (_registration.Handlers.Exists(other => other.ConsumerGroup == handler.ConsumerGroup && other.JobType == handler.JobType))
            throw new InvalidOperationException(
                $"The consumer group \"{handler.ConsumerGroup}\" already has a worker for {handler.JobType.GetDisplayName()}, "
                + $"so {handler.ServiceType.Name} would receive only some of the jobs. Give each worker its own consumerGroup.");
        _registration.Handlers.Add(handler);
        return this;
    }
}
