using Microsoft.AspNetCore.SignalR;
using Mosaik.AspNetCore;
using Mosaik.AspNetCore.SignalR;

// Applications that register services already import this namespace.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>Registers Mosaik as the SignalR backplane.</summary>
public static class MosaikSignalRBuilderExtensions
{
    /// <summary>
    /// Uses the application's Mosaik node as the backplane for all hubs, so that messages from one server reach the
    /// clients of all servers. This requires a call to <c>services.AddMosaik("name")</c>, in any order.
    /// </summary>
    /// <example>
    /// <code>
    /// builder.Services.AddMosaik("shop");
    /// builder.Services.AddSignalR().AddMosaik();
    /// </code>
    /// </example>
    /// <param name="signalR">The builder that <c>AddSignalR</c> returns.</param>
    /// <param name="configure">Changes the backplane options. Null keeps the defaults.</param>
    /// <returns>The same builder, for chaining.</returns>
    public static ISignalRServerBuilder AddMosaik(this ISignalRServerBuilder signalR, Action<MosaikSignalROptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(signalR);
        if (configure is not null)
            signalR.Services.Configure(configure);
        signalR.Services.AddSingleton(typeof(HubLifetimeManager<>), typeof(MosaikHubLifetimeManager<>));
        return signalR;
    }
}
