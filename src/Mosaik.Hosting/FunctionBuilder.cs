using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Mosaik.Functions;
using Mosaik.Hosting.Driver;

namespace Mosaik.Hosting;

/// <summary>Adds the handler of a function to a host.</summary>
/// <typeparam name="TRequest">The type of the request.</typeparam>
/// <typeparam name="TResponse">The type of the response.</typeparam>
public sealed class FunctionBuilder<TRequest, TResponse>
{
    private readonly MosaikBuilder _builder;
    private readonly FunctionDefinition<TRequest, TResponse> _function;
    private bool _hasHandler;

    internal FunctionBuilder(MosaikBuilder builder, FunctionDefinition<TRequest, TResponse> function) => (_builder, _function) = (builder, function);

    /// <summary>
    /// Serves the function on this replica, from when its data is ready until the host stops. Each call has its own dependency injection scope.
    /// </summary>
    /// <typeparam name="THandler">The handler. It is registered as a scoped service, unless it is already registered.</typeparam>
    /// <param name="options">The handler's options, or null for the defaults.</param>
    /// <param name="leaderOf">The name of a group whose leader alone accepts calls. Null (the default) lets every replica accept calls.</param>
    /// <returns>The node's builder.</returns>
    /// <exception cref="InvalidOperationException">The function already has a handler.</exception>
    public MosaikBuilder AddHandler<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] THandler>(
        HandlerOptions? options = null, string? leaderOf = null)
        where THandler : class, IFunctionHandler<TRequest, TResponse>
    {
        if (_hasHandler)
            throw new InvalidOperationException($"The function '{_function.Name}' already has a handler in this application. Remove one of the handlers.");
        options ??= new HandlerOptions();
        options.Validate();
        var node = _builder.Registration;
        var resolveLeadership = node.Components.Find(component => component.ResolveLeadership is not null && component.Name == leaderOf)?.ResolveLeadership;
        if (leaderOf is not null && resolveLeadership is null)
            throw new ArgumentException($"No group named \"{leaderOf}\" is registered. Call AddGroup first.", nameof(leaderOf));

        _hasHandler = true;
        var services = _builder.Services;
        if (!services.Any(service => service.ServiceType == typeof(HostedFunction) && service.ServiceKey == node))
            services.AddSingleton<IHostedService>(provider => new FunctionService(provider, node));
        services.TryAddScoped<THandler>();
        services.AddKeyedSingleton(node, new HostedFunction(typeof(THandler), provider =>
        {
            var resolved = resolveLeadership is null ? options : options with { GetLeadershipToken = resolveLeadership(provider).GetToken };
            var reads = new HandlerReadScopes(provider, typeof(THandler), resolved.GetLeadershipToken);
            return node.ResolveNetwork(provider).Functions.Serve(_function, (request, call) => HandleAsync(provider, reads, request, call), resolved);
        }));
        return _builder;

        static async ValueTask<TResponse> HandleAsync(IServiceProvider provider, HandlerReadScopes reads, TRequest request, CallContext call)
        {
            using var readScope = reads.Begin();
            if (readScope is not null)
                await readScope.PrepareAsync(reads.Profile, call.CancellationToken).ConfigureAwait(false);
            var scope = provider.CreateAsyncScope();
            await using (scope.ConfigureAwait(false))
                return await scope.ServiceProvider.GetRequiredService<THandler>().HandleAsync(request, call).ConfigureAwait(false);
        }
    }
}
