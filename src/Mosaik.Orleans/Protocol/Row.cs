using PolyType;

namespace Mosaik.Orleans.Protocol;

/// <summary>A silo in the table. Times are ticks of UTC.</summary>
internal sealed record Row(
    string Silo,
    int Status,
    int ProxyPort,
    string? HostName,
    string? SiloName,
    string? RoleName,
    int UpdateZone,
    int FaultZone,
    long StartedAt,
    long AliveAt,
    Suspicion[] Suspicions)
{
    /// <summary>The number of Orleans for a silo that is dead.</summary>
    public const int Dead = 6;

    /// <summary>The table's revision at which the row was written; a sign of life leaves it.</summary>
    public long Revision { get; init; }
}

/// <summary>The vote of a silo that another is dead.</summary>
internal sealed record Suspicion(string Silo, long At);

/// <summary>The table, or some rows of it.</summary>
/// <param name="Version">As Orleans counts it.</param>
/// <param name="Revision">Changes with the version, and never comes back: the entity tag.</param>
/// <param name="Rows">Ascending by silo.</param>
[GenerateShape]
internal sealed partial record Table(int Version, long Revision, Row[] Rows);

/// <summary>Asks for the row of a silo; null = for all.</summary>
[GenerateShape]
internal sealed partial record TableQuery(string? Silo);
