using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Components.Server.Circuits;
using Microsoft.AspNetCore.Diagnostics;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Mosaik.AspNetCore.Errors;
using Mosaik.Hosting.Driver;

namespace Mosaik.AspNetCore.Reads;

/// <summary>The services that give web requests read-your-writes. <see cref="ReadYourWritesRegistration"/> calls this class by its name.</summary>
internal static class WebReadServices
{
    public static ServiceDescriptor[] Create()
    {
        var scopes = new RequestReadScopes();
        var hubScopes = new HubReadScopes();
        return
        [
            ServiceDescriptor.Singleton(scopes),
            ServiceDescriptor.Singleton<MatcherPolicy>(scopes),
            ServiceDescriptor.Singleton<IStartupFilter>(scopes),
            ServiceDescriptor.Singleton<IAuthorizationHandler>(hubScopes),
            ServiceDescriptor.Singleton<IConfigureOptions<HubOptions>>(new ConfigureOptions<HubOptions>(hubs => hubs.AddFilter(hubScopes))),
            ServiceDescriptor.Singleton(static provider => new BlazorPages(provider)),
            ServiceDescriptor.Singleton<IEndpointAddressScheme<BlazorPages.Page>>(static provider => provider.GetRequiredService<BlazorPages>()),
            ServiceDescriptor.Scoped<CircuitHandler>(provider => new CircuitPageTracker(provider, hubScopes)),
            ServiceDescriptor.Singleton<IExceptionHandler>(CreateHandler),
            ServiceDescriptor.Singleton<IDeveloperPageExceptionFilter>(CreateHandler),
            ServiceDescriptor.Singleton<IProblemDetailsWriter>(new ErrorDiagnostics.DefaultResponseObserver()),
            ServiceDescriptor.Singleton<IPostConfigureOptions<ExceptionHandlerOptions>>(
                new PostConfigureOptions<ExceptionHandlerOptions>(Options.DefaultName, ErrorDiagnostics.AddCallback)),
            ServiceDescriptor.Singleton<IPostConfigureOptions<LoggerFilterOptions>>(
                new PostConfigureOptions<LoggerFilterOptions>(Options.DefaultName, ErrorDiagnostics.AddLogFilter)),
        ];
    }

    private static UnavailableHandler CreateHandler(IServiceProvider provider) => new(provider.GetRequiredService<ILoggerFactory>());
}
