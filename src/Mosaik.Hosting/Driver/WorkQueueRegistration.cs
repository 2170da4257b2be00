using Microsoft.Extensions.DependencyInjection;
using Mosaik.Jobs;
using Mosaik.Jobs.Protocol.Schedules;

namespace Mosaik.Hosting.Driver;

/// <summary>Everything that the modules of an application have registered for one queue.</summary>
internal sealed class WorkQueueRegistration<T>
{
    public List<Func<WorkQueueOptions, WorkQueueOptions>> Configurations { get; } = [];

    public List<JobHandler<T>> Handlers { get; } = [];

    public List<(string Group, Func<WorkerOptions, WorkerOptions> Configure)> WorkerConfigurations { get; } = [];

    public List<Type> Middleware { get; } = [];

    public List<Action<IServiceProvider, IDictionary<string, string>>> HeaderSources { get; } = [];

    public List<(ScheduleDeclaration Schedule, Func<DateTimeOffset, T> CreateValue)> Schedules { get; } = [];

    /// <summary>Runs the middleware from the given position, and then the handler.</summary>
    public Task RunAsync(IServiceProvider scope, JobHandler<T> handler, Job<T> job, int middlewareIndex, CancellationToken cancellationToken)
    {
        if (middlewareIndex == Middleware.Count)
            return handler.RunAsync(scope, job, cancellationToken);
        var middleware = (IJobMiddleware<T>)scope.GetRequiredService(Middleware[middlewareIndex]);
        return middleware.RunAsync(job, () => RunAsync(scope, handler, job, middlewareIndex + 1, cancellationToken), cancellationToken);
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
