using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Mosaik.AspNetCore;

/// <summary>What the pieces of this package need to take their places among a host's services.</summary>
internal static class WebServices
{
    /// <summary>The host's node.</summary>
    /// <param name="provider">The services.</param>
    /// <param name="method">Who needs it, for the error.</param>
    public static Network RequireNode(this IServiceProvider provider, string method) => provider.GetService<Network>()
        ?? throw new InvalidOperationException(
            $"{method} requires a Mosaik node. Call services.AddMosaik(\"network name\") before or after it.");

    /// <summary>Puts a singleton in front of the one that is registered. The host goes on making and disposing that one.</summary>
    /// <param name="services">The services.</param>
    /// <param name="method">Who wants that, for errors.</param>
    /// <param name="decorate">Makes the new one.</param>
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
            { ImplementationFactory: { } make } => new ServiceDescriptor(typeof(TService), key, (provider, _) => make(provider), inner.Lifetime),
            _ => new ServiceDescriptor( // the third of three ways
                typeof(TService), key, (provider, _) => ActivatorUtilities.CreateInstance(provider, inner.ImplementationType!), inner.Lifetime),
        });
        services.AddSingleton(provider => decorate(provider, provider.GetRequiredKeyedService<TService>(key)));
        services.AddSingleton<TService>(static provider => provider.GetRequiredService<TDecorator>());
    }
}

/// <summary>Has a service made when the host starts, so that it takes part in its network before anybody asks for it.</summary>
internal sealed class Opening<TService>(IServiceProvider provider, object? key = null) : IHostedService
    where TService : notnull
{
    public Task StartAsync(CancellationToken cancellationToken)
    {
        _ = key is null ? provider.GetRequiredService<TService>() : provider.GetRequiredKeyedService<TService>(key);
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
