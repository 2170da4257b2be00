using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;

namespace Mosaik.Hosting.Driver;

/// <summary>Finds a scoped service that a class would capture as a singleton, directly or through transient services.</summary>
/// <param name="services">The registrations.</param>
/// <param name="root">The container. The factories of transient services run once, because no registration shows their dependencies.</param>
internal sealed class ScopedDependencies(IServiceCollection services, IServiceProvider root) : IKeyedServiceProvider
{
    private readonly HashSet<ServiceDescriptor> _visited = [];
    private Type? _found;

    /// <summary>Returns the type of such a service, or null if there is none.</summary>
    public Type? Find(Type type)
    {
        try
        {
            VisitConstructors(type);
        }
        catch (Exception) when (_found is not null)
        {
            // Visit has ended the search. A factory may have wrapped its exception.
        }

        return _found;
    }

    public object? GetService(Type serviceType) => root.GetService(Visit(serviceType, key: null));

    public object? GetKeyedService(Type serviceType, object? serviceKey) => root.GetKeyedService(Visit(serviceType, serviceKey), serviceKey);

    public object GetRequiredKeyedService(Type serviceType, object? serviceKey) => root.GetRequiredKeyedService(Visit(serviceType, serviceKey), serviceKey);

    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "The constructors that the container calls are preserved.")]
    private void VisitConstructors(Type type)
    {
        foreach (var parameter in type.GetConstructors().SelectMany(static constructor => constructor.GetParameters()))
            Visit(parameter.ParameterType, parameter.GetCustomAttribute<FromKeyedServicesAttribute>()?.Key);
    }

    private Type Visit(Type type, object? key)
    {
        var isList = type.IsConstructedGenericType && type.GetGenericTypeDefinition() == typeof(IEnumerable<>);
        var wanted = isList ? type.GenericTypeArguments[0] : type;
        var definition = wanted.IsConstructedGenericType ? wanted.GetGenericTypeDefinition() : wanted;

        // The container prefers the last registration of the exact type and key.
        var matches = services
            .Where(service => (service.ServiceType == wanted || service.ServiceType == definition)
                && (Equals(service.ServiceKey, key) || (key is not null && service.ServiceKey == KeyedService.AnyKey)))
            .OrderBy(service => (service.ServiceType == wanted, Equals(service.ServiceKey, key)));
        foreach (var service in (isList ? matches : matches.TakeLast(1)).ToList())
        {
            if (service.Lifetime == ServiceLifetime.Scoped)
                throw new InvalidOperationException($"{_found = wanted} is a scoped service."); // a factory must not get it from the root
            if (service.Lifetime == ServiceLifetime.Singleton || !_visited.Add(service))
                continue;
            if ((service.IsKeyedService ? service.KeyedImplementationType : service.ImplementationType) is { } implementation)
                VisitConstructors(implementation);
            else
                _ = service.IsKeyedService ? service.KeyedImplementationFactory?.Invoke(this, key) : service.ImplementationFactory?.Invoke(this);
        }

        return type;
    }
}
