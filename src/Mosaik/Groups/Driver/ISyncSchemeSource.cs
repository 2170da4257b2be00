using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Groups.Driver;

/// <summary>An <see cref="IStateSync"/> that provides a custom catch-up protocol instead of log replay.</summary>
internal interface ISyncSchemeSource : IStateSync
{
    /// <summary>Creates the protocol instance. It is called each time the node joins a group.</summary>
    ISyncScheme CreateScheme();
}
