using Microsoft.Extensions.DependencyInjection;

namespace Mosaik.AspNetCore;

/// <summary>Dependency injection helpers that the integrations of this package share.</summary>
internal static class ServiceDecoratorExtensions
{
    /// <summary>Wraps a registered service in a singleton decorator. The container still creates and disposes the inner service.</summary>
    /// <param name="services">The services.</param>
    /// <param name="registrationMethod">The name of the registration method, for error messages.</param>
    /// <param name="decorate">Creates the decorator.</param>
    public static void Decorate<TService, TDecorator>(
        this IServiceCollection services, string registrationMethod, Func<IServiceProvider, TService, TDecorator> decorate)
        where TService : class
        where TDecorator : class, TService
    {
        if (services.Any(static s => s.ServiceType == typeof(TDecorator)))
            throw new InvalidOperationException($"{registrationMethod} was called twice.");
        var inner = services.LastOrDefault(static s => s.ServiceType == typeof(TService) && !s.IsKeyedService)
            ?? throw new InvalidOperationException($"{registrationMethod} requires a {typeof(TService).Name} that is registered without a key.");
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
