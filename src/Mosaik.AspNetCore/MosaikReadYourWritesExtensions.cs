using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Components.Server.Circuits;
using Microsoft.AspNetCore.Diagnostics;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Mosaik.AspNetCore;
using Mosaik.AspNetCore.Errors;
using Mosaik.AspNetCore.Reads;
using Mosaik.Collections;
using Mosaik.Hosting;

// The namespace deliberately differs from the folder, so that applications need no additional using directive.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>Provides read-your-writes consistency for web requests.</summary>
public static class MosaikReadYourWritesExtensions
{
    /// <summary>
    /// Makes each HTTP request see every write to a table or collection that was acknowledged before the request began, on any replica. A
    /// request that needs unavailable data gets 503 Service Unavailable, as with <c>UseMosaikExceptionHandler</c>, unless the application's
    /// exception handler chooses a status other than 500.
    /// </summary>
    /// <remarks>
    /// A request waits for one round trip to the leader of each collection that its endpoint reads, and concurrent requests share that round
    /// trip. The call applies to all nodes of the host. It does not apply to caches, queue statistics or work that outlives its request.
    /// Hub invocations and Blazor Server events have the same guarantee as requests, and so does the work that
    /// <see cref="MosaikBuilder.UseReadYourWritesInWorkers"/> covers: jobs, function calls, lock holders and leader-only services.
    /// </remarks>
    /// <param name="builder">The node's builder.</param>
    /// <returns>The same builder, for chaining.</returns>
    public static MosaikBuilder UseReadYourWrites(this MosaikBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        var services = builder.Services;
        if (services.Any(static service => service.ImplementationInstance is RequestReadScopes))
            return builder;
        builder.UseReadYourWritesInWorkers();
        var scopes = new RequestReadScopes();
        var hubScopes = new HubReadScopes();
        services.AddSingleton<MatcherPolicy>(scopes);
        services.AddSingleton(static provider => new BlazorPages(provider));
        services.AddSingleton<IEndpointAddressScheme<BlazorPages.Page>>(static provider => provider.GetRequiredService<BlazorPages>());
        services.AddScoped<CircuitHandler>(provider => new CircuitPageTracker(provider, hubScopes));
        services.PostConfigure<ExceptionHandlerOptions>(ErrorDiagnostics.AddCallback);
        services.PostConfigure<LoggerFilterOptions>(ErrorDiagnostics.AddLogFilter);

        // These services run in the order of their registration. The framework's error pages would otherwise turn the failure into a 500.
        services.Insert(0, ServiceDescriptor.Singleton<IStartupFilter>(scopes));
        services.Insert(0, ServiceDescriptor.Singleton<IAuthorizationHandler>(hubScopes));
        services.Insert(0, ServiceDescriptor.Singleton<IConfigureOptions<HubOptions>>(new ConfigureOptions<HubOptions>(hubs => hubs.AddFilter(hubScopes))));
        services.Insert(0, ServiceDescriptor.Singleton<IExceptionHandler, UnavailableHandler>());
        services.Insert(0, ServiceDescriptor.Singleton<IProblemDetailsWriter, ErrorDiagnostics.DefaultResponseObserver>());
        services.Insert(0, ServiceDescriptor.Singleton<IDeveloperPageExceptionFilter, UnavailableHandler>());
        return builder;
    }

    /// <summary>Exempts endpoints from <see cref="UseReadYourWrites"/>, as <see cref="AllowStaleReadsAttribute"/> does.</summary>
    /// <typeparam name="TBuilder">The type of the builder.</typeparam>
    /// <param name="builder">The endpoint or route group.</param>
    /// <returns>The same builder, for chaining.</returns>
    public static TBuilder AllowStaleReads<TBuilder>(this TBuilder builder)
        where TBuilder : IEndpointConventionBuilder => builder.WithMetadata(new AllowStaleReadsAttribute());
}
