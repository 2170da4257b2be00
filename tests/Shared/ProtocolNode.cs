using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;

namespace Mosaik.Tests;

/// <summary>
/// The settings of a node in a test whose subject is not the defaults. Such a node has no key, keeps <c>Available</c> groups in memory, uses
/// postcard, shares decoded values, permits early reads, and neither logs nor reports its health unless the test asks for that.
/// </summary>
internal static class ProtocolNode
{
    private const Allowances Allow = Allowances.OpenNetwork | Allowances.NoQuorum | Allowances.NoPeers | Allowances.NoPersistence
        | Allowances.TemporaryDirectory | Allowances.EarlyReads | Allowances.SharedValues | Allowances.DevelopmentBackup;

    // As in Development, the file system is not inspected, and a backup's volume needs no marker.
    private static readonly StartOrigin Origin = new() { IsDevelopment = true };

    /// <summary>Adds these settings to a test's own.</summary>
    public static NetworkOptions Configure(NetworkOptions options) => options with
    {
        Allow = options.Allow | Allow,
        Format = options.IsFormatChosen || !ReferenceEquals(options.Format, DatumFormat.Json()) ? options.Format : DatumFormat.Postcard,
        IsFormatChosen = options.IsFormatChosen,
        ReportsHealth = options.ReportsHealth ?? false,
        LoggerFactory = options.LoggerFactory ?? NullLoggerFactory.Instance,
        Origin = Origin,
    };

    public static ValueTask<Network> StartAsync(NetworkId network, NetworkOptions? options = null, CancellationToken cancellationToken = default) =>
        Network.StartAsync(network, Configure(options ?? new()), cancellationToken);

    public static ValueTask<Network> StartAsync(
        NetworkId network, NetworkOptions options, Func<Network, IEnumerable<ISubsystem>> createSubsystems, CancellationToken cancellationToken) =>
        Network.StartAsync(network, Configure(options), createSubsystems, cancellationToken);
}
