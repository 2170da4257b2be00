using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Mosaik.AspNetCore;

/// <summary>Dependency injection helpers that the integrations of this package share.</summary>
internal static class WebServices
{
    /// <summary>Returns the host's node, or throws if none is registered.</summary>
    /// <param name="provider">The services.</param>
    /// <param name="method">The name of the registration method, for the error message.</param>
    public static Network RequireNode(this IServiceProvider provider, string method) => provider.GetService<Network>()
        ?? throw new InvalidOperationException(
            $"{method} requires a Mosaik node. Call services.AddMosaik(\"network name\") before or after it.");

    /// <summary>Wraps a registered service in a singleton decorator. The container still creates and disposes the inner service.</summary>
    /// <param name="services">The services.</param>
    /// <param name="method">The name of the registration method, for error messages.</param>
    /// <param name="decorate">Creates the decorator.</param>
    public static void Decorate<TService, TDecorator>(
        this IServiceCollection services, string method, Func<IServiceProvider, TService, TDecorator> decorate)
        where TService : class
        where TDecorator : class, TService
    {
        if (services.Any(static s => s.ServiceType == typeof(TDecorator)))
            throw new InvalidOperationException($"{method} was called twice.");
        var inner = services.LastOrDefault(static s => s.ServiceType == typeof(TService) && !s.IsKeyedService)
            ?? throw new InvalidOperationException($"{method} requires a {typeof(TService).Name} that is registered without a key.");
        var key = typeof(TDecorator);
        services.Remove(inner);
        services.Add(inner switch
        {
            { ImplementationInstance: { } instance } => new ServiceDescriptor(typeof(TService), key, instance),
            { ImplementationFactory: { } factory } => new ServiceDescriptor(typeof(TService), key, (provider, _) => factory(provider), inner.Lifetime),
            _ => new ServiceDescriptor( // without an instance or a factory, ImplementationType is set
                typeof(TService), key, (provider, _) => ActivatorUtilities.CreateInstance(provider, inner.ImplementationType!), inner.Lifetime),
        });
        services.AddSingleton(provider => decorate(provider, provider.GetRequiredKeyedService<TService>(key)));
        services.AddSingleton<TService>(static provider => provider.GetRequiredService<TDecorator>());
    }
}

/// <summary>Resolves a service when the host starts, so that the service joins the network before its first use.</summary>
internal sealed class EagerActivator<TService>(IServiceProvider provider, object? key = null) : IHostedService
    where TService : notnull
{
    public Task StartAsync(CancellationToken cancellationToken)
    {
        _ = key is null ? provider.GetRequiredService<TService>() : provider.GetRequiredKeyedService<TService>(key);
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
