using Microsoft.Extensions.DependencyInjection;
using Mosaik.Groups.Driver;

namespace Mosaik.Hosting.Driver;

/// <summary>Enables read-your-writes for all nodes of a host, unless the application turns it off.</summary>
/// <remarks>
/// This package cannot reference ASP.NET Core, which a worker's runtime lacks. It therefore finds the services for web requests by name, so
/// that every way to register a node gets them. The names are constants, which the trimmer and Native AOT resolve at build time.
/// </remarks>
internal sealed class ReadYourWritesRegistration(IServiceCollection services, Func<ServiceDescriptor[]> createWebServices)
{
    private ServiceDescriptor[] _webServices = [];

    public bool IsEnabled { get; private set; }

    /// <summary>Whether the application accepts that its web requests are not covered if it lacks the ASP.NET Core package.</summary>
    public bool MayOmitRequests { get; set; }

    public static ReadYourWritesRegistration GetOrAdd(IServiceCollection services)
    {
        var descriptor = services.FirstOrDefault(static service => service.ServiceType == typeof(ReadYourWritesRegistration));
        if (descriptor?.ImplementationInstance is ReadYourWritesRegistration existing)
            return existing;
        var registration = new ReadYourWritesRegistration(services, CreateWebServices);
        services.AddSingleton(registration);
        registration.SetEnabled(true);
        return registration;
    }

    public void SetEnabled(bool isEnabled)
    {
        if (isEnabled == IsEnabled)
            return;
        IsEnabled = isEnabled;
        Array.ForEach(_webServices, service => services.Remove(service));
        _webServices = isEnabled ? createWebServices() : [];

        // They must precede the framework's services, whose error pages would otherwise turn an outage into a 500.
        for (var i = 0; i < _webServices.Length; i++)
            services.Insert(i, _webServices[i]);
    }

    /// <summary>Gives a node read scopes. If web requests cannot have them, the node refuses the collections that would be read stale.</summary>
    public NodePolicy ApplyTo(NodePolicy policy)
    {
        var isWebApplication = services.Any(static service => service.ServiceType.FullName == "Microsoft.AspNetCore.Hosting.Server.IServer");
        return policy with { UsesReadYourWrites = IsEnabled, LacksRequestScopes = IsEnabled && isWebApplication && !MayOmitRequests && _webServices is [] };
    }

    private static ServiceDescriptor[] CreateWebServices() =>
        (ServiceDescriptor[]?)Type.GetType("Mosaik.AspNetCore.Reads.WebReadServices, Mosaik.AspNetCore")?.GetMethod("Create")?.Invoke(null, null) ?? [];
}
