using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Functions;

namespace Mosaik.Hosting.Driver;

/// <summary>The services that some classes receive through their constructors, directly or indirectly. Finding them creates no service.</summary>
internal sealed class ServiceDependencies
{
    private const string ChannelsNamespace = "System.Threading.Channels";

    private readonly IServiceCollection _services;
    private readonly HashSet<Type> _types = [];
    private readonly HashSet<ServiceDescriptor> _registrations = [];

    public ServiceDependencies(IServiceCollection services, IEnumerable<Type> classes)
    {
        _services = services;
        foreach (var type in classes)
        {
            Add(type);
            AddParameters(type);
        }
    }

    /// <summary>Whether the classes receive the web server, which is how code finds the address of its own host.</summary>
    public bool HasWebServer => _types.Any(static type => type.FullName == "Microsoft.AspNetCore.Hosting.Server.IServer");

    public static Type GetClass(ServiceDescriptor service) =>
        (service.IsKeyedService ? service.KeyedImplementationType : service.ImplementationType) ?? service.ServiceType;

    /// <summary>Whether the classes can pass work to hosted services: they receive such a service, or share a singleton with it, such as a channel.</summary>
    public bool CanReach(IReadOnlyList<Type> hostedServices)
    {
        var canResolveAnything = _types.Overlaps([typeof(IServiceProvider), typeof(IServiceScopeFactory)]);
        return _types.Any(type => (type == typeof(IHostedService) || !IsInfrastructure(type)) && hostedServices.Any(type.IsAssignableFrom))
            || new ServiceDependencies(_services, hostedServices)._registrations
                .Any(service => service.Lifetime == ServiceLifetime.Singleton && (canResolveAnything || _registrations.Contains(service)));
    }

    // Unrelated classes share loggers, options and replicated data.
    private static bool IsInfrastructure(Type type) => type.Assembly == typeof(Network).Assembly || type.Assembly == typeof(DrainPhase).Assembly
        || (type.Namespace is { } name and not (ChannelsNamespace or "System.Collections.Concurrent") && name.Split('.')[0] is "System" or "Microsoft");

    // A factory receives the service provider. Mosaik's own factories of databases and lock providers resolve only the node.
    private static bool HasOpaqueFactory(ServiceDescriptor service) =>
        (service.IsKeyedService ? (Delegate?)service.KeyedImplementationFactory : service.ImplementationFactory) is { } factory
        && factory.Target?.GetType().Assembly.GetName().Name is not ("Mosaik.Hosting" or "Mosaik.DistributedLock");

    // A factory may forward an interface to a registered class, or a reader or writer to its channel.
    private static bool MayProvide(Type registered, Type requested) => requested.IsAssignableFrom(registered)
        || (requested.IsGenericType && requested.GetGenericTypeDefinition() == registered)
        || (requested.Namespace == ChannelsNamespace && registered.Namespace == ChannelsNamespace
            && requested.GenericTypeArguments.SequenceEqual(registered.GenericTypeArguments));

    private void Add(Type type)
    {
        if (!_types.Add(type))
            return;
        foreach (var target in GetTargets(type))
            Add(target);
        if (IsInfrastructure(type))
            return;
        foreach (var service in _services.Where(service => MayProvide(service.ServiceType, type) && _registrations.Add(service)))
        {
            AddParameters(GetClass(service));
            if (HasOpaqueFactory(service))
                Add(typeof(IServiceProvider));
        }
    }

    // A caller can run the host's own handler, and IEnumerable<T>, Lazy<T> and Func<T> supply T.
    private IEnumerable<Type> GetTargets(Type type) => type.IsGenericType && type.GetGenericTypeDefinition() == typeof(Caller<,>)
        ? _services.Select(static service => service.IsKeyedService ? service.KeyedImplementationInstance : null).OfType<HostedFunction>()
            .Select(static function => function.HandlerType)
        : type.Namespace is "System" or "System.Collections.Generic" ? type.GenericTypeArguments : [];

    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "The constructors that the container calls are preserved.")]
    private void AddParameters(Type type)
    {
        if (IsInfrastructure(type))
            return;
        try
        {
            foreach (var parameter in type.GetConstructors().SelectMany(static constructor => constructor.GetParameters()))
                Add(parameter.ParameterType);
        }
        catch (Exception error) when (error is IOException or TypeLoadException) // an unused constructor may need an assembly that is not deployed
        {
            Add(typeof(IServiceProvider));
        }
    }
}
