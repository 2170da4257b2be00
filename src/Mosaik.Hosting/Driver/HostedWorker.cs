using Microsoft.Extensions.DependencyInjection;
using Mosaik.Collections.Driver;
using Mosaik.Jobs;
using Mosaik.Jobs.Driver;
using Mosaik.Networking;

namespace Mosaik.Hosting.Driver;

/// <summary>
/// The worker of one consumer group of a work queue, in a .NET host. Routes each job to the handler of its type, and runs the handler in a
/// new dependency injection scope.
/// </summary>
/// <remarks>A route pairs a handler with its policy: the group's worker options, with the handler's own retry and timeout settings.</remarks>
internal sealed class HostedWorker<T>
{
    private readonly Dictionary<Type, JobRoute<T>> _routes = [];

    public HostedWorker(IServiceProvider provider, WorkQueueRegistration<T> registration, string group)
    {
        var handlers = registration.Handlers.FindAll(handler => handler.ConsumerGroup == group);
        var options = registration.GetWorkerOptions(group);
        foreach (var handler in handlers)
        {
            var route = new JobRoute<T>(CreatePolicy(options, handler), (job, cancellationToken) => RunAsync(handler, job, cancellationToken));
            _routes.Add(handler.JobType, provider.UsesReadYourWrites ? route.WithReadScopes(ReadProfile.IsExempt(handler.ServiceType)) : route);
        }

        Options = options with
        {
            DrainTimeout = provider.GetDrainTimeout(options.DrainTimeout),

            // Each route decides whether its own jobs are discarded. This flag only makes the worker request a version of the queue's
            // protocol that supports discarding.
            DiscardsFailedJobs = _routes.Values.Any(static route => route.Policy.DiscardsFailedJobs),
        };

        async Task RunAsync(JobHandler<T> handler, Job<T> job, CancellationToken cancellationToken)
        {
            var scope = provider.CreateAsyncScope();
            await using (scope.ConfigureAwait(false))
                await registration.RunAsync(scope.ServiceProvider, handler, job, middlewareIndex: 0, cancellationToken).ConfigureAwait(false);
        }
    }

    public WorkerOptions Options { get; }

    /// <summary>Returns the route of the payload's type, or of its closest base class that has a handler, or null.</summary>
    public JobRoute<T>? FindRoute(T value)
    {
        for (var type = value?.GetType(); type is not null; type = type.BaseType)
        {
            if (_routes.TryGetValue(type, out var route))
                return route;
        }

        return _routes.GetValueOrDefault(typeof(T));
    }

    private static WorkerOptions CreatePolicy(WorkerOptions groupOptions, JobHandler<T> handler)
    {
        var policy = handler.Configure?.Invoke(groupOptions) ?? groupOptions;
        policy.Validate();

        // Copy only the options that a handler may change. If the copy differs from the policy, the handler has changed another option.
        var allowedPolicy = groupOptions with
        {
            MaxAttempts = policy.MaxAttempts,
            RetryDelay = policy.RetryDelay,
            MaxRetryDelay = policy.MaxRetryDelay,
            Timeout = policy.Timeout,
            DiscardsFailedJobs = policy.DiscardsFailedJobs,
        };
        OptionCheck.Require(
            policy == allowedPolicy,
            nameof(WorkerOptions),
            $"of the handler {handler.ServiceType.Name} must change only MaxAttempts, RetryDelay, MaxRetryDelay, Timeout and DiscardsFailedJobs. "
            + "The other options apply to the whole consumer group, so set them with ConfigureWorker");
        return policy;
    }
}
