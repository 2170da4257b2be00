using Microsoft.AspNetCore.SignalR;
using Mosaik.AspNetCore;
using Mosaik.AspNetCore.SignalR;

// Where every program that has services to add already looks.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>SignalR on several servers.</summary>
public static class MosaikSignalRBuilderExtensions
{
    /// <summary>
    /// Makes the host's node the backplane of all hubs: what one server sends reaches the clients of all. It needs
    /// <c>services.AddMosaik("name")</c>, before or after.
    /// </summary>
    /// <example>
    /// <code>
    /// builder.Services.AddMosaik("shop");
    /// builder.Services.AddSignalR().AddMosaik();
    /// </code>
    /// </example>
    /// <param name="signalR">What <c>AddSignalR</c> returns.</param>
    /// <param name="configure">Changes the options; null = nothing.</param>
    /// <returns>The same builder.</returns>
    public static ISignalRServerBuilder AddMosaik(this ISignalRServerBuilder signalR, Action<MosaikSignalROptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(signalR);
        if (configure is not null)
            signalR.Services.Configure(configure);
        signalR.Services.AddSingleton(typeof(HubLifetimeManager<>), typeof(MosaikHubLifetimeManager<>));
        return signalR;
    }
}
