using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Mosaik.Hosting.Driver;

/// <summary>Finds the hosted service that runs ASP.NET Core's web server. Stopping that service a second time waits for the first stop.</summary>
internal static class WebServerService
{
    // This package also serves worker services, so it cannot reference ASP.NET Core.
    private const string AssemblyName = "Microsoft.AspNetCore.Hosting", ServerTypeName = "Microsoft.AspNetCore.Hosting.Server.IServer";

    /// <summary>
    /// Returns the service if only the <see cref="DrainPhase"/> delays its stop, as in a <c>WebApplication</c>. Any other service that precedes
    /// the server may rely on the open port, for example while it deregisters from a load balancer.
    /// </summary>
    public static IHostedService? FindIfFirstToStop(IServiceProvider provider, IServiceCollection services)
    {
        var descriptors = services.Where(static service => !service.IsKeyedService && service.ServiceType == typeof(IHostedService)).ToList();
        if (descriptors is not [.., var last] || !IsWebServer(last.ImplementationType))
            return null;
        if (provider.GetService<IOptions<HostOptions>>()?.Value.ServicesStopConcurrently == true && MayHaveOtherStoppingMethods(provider, descriptors))
            return null;

        // A third-party container can have further registrations.
        return provider.GetService<IHostedService>() is { } server && IsWebServer(server.GetType()) ? server : null;
    }

    /// <summary>Whether a constructor of the class has an <c>IServer</c> parameter, which is how code finds the address of its own host.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "The constructors that the container calls are preserved.")]
    public static bool IsReceivedBy(Type type) =>
        type.GetConstructors().SelectMany(static constructor => constructor.GetParameters()).Any(static parameter => parameter.ParameterType.FullName == ServerTypeName);

    private static bool IsWebServer(Type? type) => type?.Assembly.GetName().Name == AssemblyName;

    // Only singletons can be inspected, because resolving any other service would create a second instance.
    private static bool MayHaveOtherStoppingMethods(IServiceProvider provider, List<ServiceDescriptor> descriptors) =>
        descriptors.Exists(static descriptor => descriptor.Lifetime != ServiceLifetime.Singleton)
        || provider.GetServices<IHostedService>().Any(static service => service is IHostedLifecycleService && service.GetType().Assembly != typeof(DrainPhase).Assembly);
}
