using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.Jobs;
using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Schedules;
using Mosaik.Networking;

namespace Mosaik.Hosting.Driver;

/// <summary>Everything that the modules of an application have registered for one queue.</summary>
internal sealed class WorkQueueRegistration<T>
{
    private readonly ConcurrentDictionary<string, WorkerOptions> _workerOptions = new(StringComparer.Ordinal);

    public List<Func<WorkQueueOptions, WorkQueueOptions>> Configurations { get; } = [];

    public List<JobHandler<T>> Handlers { get; } = [];

    public List<(string Group, Func<WorkerOptions, WorkerOptions> Configure)> WorkerConfigurations { get; } = [];

    public List<Type> Middleware { get; } = [];

    public List<Action<IServiceProvider, IDictionary<string, string>>> HeaderSources { get; } = [];

    public List<(ScheduleDeclaration Schedule, Func<DateTimeOffset, T> CreateValue)> Schedules { get; } = [];

    /// <summary>Returns the options of a consumer group's worker. The application's callbacks run only at the first call.</summary>
    public WorkerOptions GetWorkerOptions(string group) => _workerOptions.GetOrAdd(group, CreateWorkerOptions);

    /// <summary>Runs the middleware from the given position, and then the handler.</summary>
    public Task RunAsync(IServiceProvider scope, JobHandler<T> handler, Job<T> job, int middlewareIndex, CancellationToken cancellationToken)
    {
        if (middlewareIndex == Middleware.Count)
            return handler.RunAsync(scope, job, cancellationToken);
        var middleware = (IJobMiddleware<T>)scope.GetRequiredService(Middleware[middlewareIndex]);
        return middleware.RunAsync(job, () => RunAsync(scope, handler, job, middlewareIndex + 1, cancellationToken), cancellationToken);
    }

    /// <summary>
    /// Returns the types to which a named group subscribes by default, or an empty list for all types. The default group receives every
    /// job, so that a forgotten handler results in dead letters instead of dropped jobs.
    /// </summary>
    private static string[] GetHandledTypes(string group, List<JobHandler<T>> handlers)
    {
        // Each handler contributes the names of its [JsonDerivedType] types. A handler of T itself, or without such names, needs all jobs.
        var names = handlers.ConvertAll(static handler => handler.JobType == typeof(T) ? [] : JobTypeNames<T>.GetDeclaredNames(handler.JobType));
        var receivesAllTypes = group == WorkerOptions.DefaultGroup || names.Exists(static list => list is []);
        return receivesAllTypes ? [] : [.. names.SelectMany(static list => list).Distinct(StringComparer.Ordinal)];
    }

    private WorkerOptions CreateWorkerOptions(string group)
    {
        var handlers = Handlers.FindAll(handler => handler.ConsumerGroup == group);
        var options = handlers.Find(static handler => handler.Options is not null)?.Options // set by AddWorker
            ?? new WorkerOptions { ConsumerGroup = group, Types = GetHandledTypes(group, handlers) };
        foreach (var configuration in WorkerConfigurations.Where(item => item.Group == group))
            options = configuration.Configure(options);
        options.Validate();
        OptionCheck.Require(options.ConsumerGroup == group, nameof(options.ConsumerGroup), "must be passed to ConfigureWorker as its consumerGroup argument");
        return options;
    }
}

/// <summary>A registered handler of a queue.</summary>
/// <param name="ConsumerGroup">The consumer group.</param>
/// <param name="JobType">The payload type that the handler accepts. If it is <typeparamref name="T"/>, the handler accepts every job.</param>
/// <param name="ServiceType">The handler's type in dependency injection.</param>
/// <param name="RunAsync">Resolves the handler in a scope and runs it.</param>
internal sealed record JobHandler<T>(string ConsumerGroup, Type JobType, Type ServiceType, Func<IServiceProvider, Job<T>, CancellationToken, Task> RunAsync)
{
    /// <summary>The options that <c>AddWorker</c> has set for the whole consumer group, or null.</summary>
    public WorkerOptions? Options { get; init; }

    /// <summary>Changes the retry policy for this handler's jobs.</summary>
    public Func<WorkerOptions, WorkerOptions>? Configure { get; init; }
}
