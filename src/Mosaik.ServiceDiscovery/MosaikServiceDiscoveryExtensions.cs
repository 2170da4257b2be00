using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.ServiceDiscovery;
using Mosaik.ServiceDiscovery.Driver;
using Mosaik.ServiceDiscovery.Protocol;

// Where every program that has services to add already looks.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>Finds HTTP servers by name among the nodes of a network. All of it needs <c>AddMosaik</c>, before or after.</summary>
public static class MosaikServiceDiscoveryExtensions
{
    /// <summary>
    /// Resolves names such as <c>http://stock</c> to the servers that announce them and answer. Other names are left to the other providers.
    /// </summary>
    /// <param name="services">The services.</param>
    /// <returns>The services.</returns>
    public static IServiceCollection AddMosaikServiceEndpointProvider(this IServiceCollection services)
    {
        ArgumentNullException.ThrowIfNull(services);
        services.AddServiceDiscoveryCore();
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IServiceEndpointProviderFactory, ServiceDirectory>());
        return services;
    }

    /// <summary>Tells the network that this server is one of a service, from when it listens until it begins to stop.</summary>
    /// <param name="services">The services.</param>
    /// <param name="name">As clients write it in place of a host: <c>stock</c>, or <c>_admin.stock</c> for a named endpoint.</param>
    /// <param name="urls">Where clients reach it, such as <c>https://stock-1.example.org</c>; none = where the web server listens.</param>
    /// <returns>The services.</returns>
    /// <exception cref="ArgumentException">The name is no name of a host, or a URL is none of HTTP or has a path.</exception>
    public static IServiceCollection AddMosaikServiceAnnouncement(this IServiceCollection services, string name, params string[] urls)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentNullException.ThrowIfNull(name);
        ArgumentNullException.ThrowIfNull(urls);
        if (!ServiceOffer.IsName(name))
            throw new ArgumentException($"\"{name}\" cannot stand for a host in a URL: use letters, digits, '-', '_' and '.'.", nameof(name));
        Uri[] given = [.. urls.Select(url => ServiceOffer.ReadUrl(url)
            ?? throw new ArgumentException($"\"{url}\" is not http://HOST:PORT or https://HOST:PORT.", nameof(urls)))];
        services.AddSingleton(new ServiceOffer(name, given));
        services.AddHostedService<ServiceAnnouncer>();
        return services;
    }
}
