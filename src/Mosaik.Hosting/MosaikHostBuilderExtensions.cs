using Microsoft.Extensions.Hosting;
using Mosaik;
using Mosaik.Hosting;

// The namespace deliberately differs from the folder, so that applications need no additional using directive.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>Registers a Mosaik node with safe defaults.</summary>
public static class MosaikHostBuilderExtensions
{
    /// <summary>
    /// Registers a Mosaik node that needs no settings in the Development environment, and refuses unsafe settings in all other environments.
    /// Several modules of an application may call this method; they share one node.
    /// </summary>
    /// <remarks>
    /// <para>In Development, the node listens on loopback, is the only voter, and stores its data in the directory <c>.mosaik</c>. Elsewhere,
    /// the host fails to start without <c>Mosaik:Key</c> and, if the program has replicated data, without <c>Replicas</c>, <c>Peers</c> and
    /// a durable <c>DataDirectory</c>. The setting <c>Mosaik:Allow</c> names deliberate exceptions.</para>
    /// <para>Values are serialized as JSON, and a local read throws until its collection has loaded. <c>AddMosaik</c> is the same method
    /// for a plain service collection.</para>
    /// </remarks>
    /// <example>
    /// <code>builder.AddMosaikCluster("shop").AddTable&lt;string, int&gt;("stock");</code>
    /// </example>
    /// <param name="builder">The application's builder.</param>
    /// <param name="network">The network name. The setting <c>Mosaik:Network</c> overrides it.</param>
    /// <param name="configure">Changes the options read from the configuration, before they are checked. Null leaves them unchanged.</param>
    /// <returns>A builder for adding tables, work queues, groups, collections and streams.</returns>
    public static MosaikBuilder AddMosaikCluster(
        this IHostApplicationBuilder builder, string? network = null, Func<NetworkOptions, NetworkOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.Services.AddMosaik(network, configure);
    }
}
