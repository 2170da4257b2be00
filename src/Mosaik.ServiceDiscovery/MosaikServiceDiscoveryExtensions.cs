using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.ServiceDiscovery;
using Mosaik.ServiceDiscovery.Driver;
using Mosaik.ServiceDiscovery.Protocol;

// Applications that register services already import this namespace.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>
/// Registers service discovery, which finds HTTP servers by name among the nodes of a network. Each method requires a
/// call to <c>AddMosaik</c>, in any order.
/// </summary>
public static class MosaikServiceDiscoveryExtensions
{
    /// <summary>
    /// Registers an endpoint provider that resolves names such as <c>http://stock</c> to the responsive servers that
    /// announce them. Other names are left to the other providers.
    /// </summary>
    /// <param name="services">The service collection.</param>
    /// <returns>The same service collection, for chaining.</returns>
    public static IServiceCollection AddMosaikServiceEndpointProvider(this IServiceCollection services)
    {
        ArgumentNullException.ThrowIfNull(services);
        services.AddServiceDiscoveryCore();
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IServiceEndpointProviderFactory, ServiceDirectory>());
        return services;
    }

    /// <summary>
    /// Announces this server as an instance of a service, from the time it starts listening until it begins to shut
    /// down.
    /// </summary>
    /// <param name="services">The service collection.</param>
    /// <param name="name">
    /// The name that clients use as the host name, such as <c>stock</c>, or <c>_admin.stock</c> for a named endpoint.
    /// </param>
    /// <param name="urls">
    /// The URLs at which clients reach this server, such as <c>https://stock-1.example.org</c>. If none are given, the
    /// web server's listening addresses are used.
    /// </param>
    /// <returns>The same service collection, for chaining.</returns>
    /// <exception cref="ArgumentException">
    /// The name is not a valid host name, or a URL is not an HTTP(S) URL or has a path.
    /// </exception>
    public static IServiceCollection AddMosaikServiceAnnouncement(this IServiceCollection services, string name, params string[] urls)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentNullException.ThrowIfNull(name);
        ArgumentNullException.ThrowIfNull(urls);
        if (!ServiceOffer.IsValidName(name))
            throw new ArgumentException(
                $"\"{name}\" is not a valid host name for a URL. Use only letters, digits, '-', '_' and "
                + "'.'.", nameof(name));
        Uri[] parsedUrls = [.. urls.Select(url => ServiceOffer.ParseUrl(url)
            ?? throw new ArgumentException($"\"{url}\" must have the form http://HOST:PORT or https://HOST:PORT.", nameof(urls)))];
        services.AddSingleton(new ServiceOffer(name, parsedUrls));
        services.AddHostedService<ServiceAnnouncer>();
        return services;
    }
}
