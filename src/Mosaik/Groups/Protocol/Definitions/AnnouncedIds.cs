namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>The cluster ids that one peer announces.</summary>
internal sealed class AnnouncedIds : List<Guid>
{
    /// <summary>Whether the peer has the <c>ClusterId</c> setting.</summary>
    public bool IsConfigured { get; set; }
}
