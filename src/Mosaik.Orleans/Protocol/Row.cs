using PolyType;

namespace Mosaik.Orleans.Protocol;

/// <summary>The row of one silo in the membership table. Times are UTC ticks.</summary>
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
    /// <summary>The value of <c>SiloStatus.Dead</c> in Orleans.</summary>
    public const int DeadStatus = 6;

    /// <summary>The table's revision when the row was written. A heartbeat does not change it.</summary>
    public long Revision { get; init; }
}

/// <summary>One silo's vote that another silo is dead.</summary>
internal sealed record Suspicion(string Silo, long At);

/// <summary>The membership table, or a subset of its rows.</summary>
/// <param name="Version">The table version that Orleans maintains.</param>
/// <param name="Revision">The table's ETag. It changes with the version and never repeats.</param>
/// <param name="Rows">The rows, ordered by silo address.</param>
[GenerateShape]
internal sealed partial record MembershipSnapshot(int Version, long Revision, Row[] Rows);

/// <summary>Queries the row of one silo, or all rows if <c>Silo</c> is null.</summary>
[GenerateShape]
internal sealed partial record MembershipQuery(string? Silo);
