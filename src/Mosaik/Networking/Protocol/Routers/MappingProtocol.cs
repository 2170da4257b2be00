namespace Mosaik.Networking.Protocol.Routers;

/// <summary>One way to ask a router for a port: a row of questions, each of which follows from the answer to the one before.</summary>
internal abstract class MappingProtocol
{
    /// <summary>What people call it.</summary>
    public abstract string Name { get; }

    /// <summary>The question whose turn it is.</summary>
    public abstract RouterQuestion Question { get; }

    /// <summary>Goes to the first question for a mapping, or for its renewal.</summary>
    public abstract void BeginAsking(MappingPlace place, uint seconds);

    /// <summary>Goes to the one question that ends the mapping which was granted last.</summary>
    public abstract void BeginGivingBack();

    /// <summary>A datagram from this port of the router; null if it is no answer to the question.</summary>
    public abstract MappingStep? Read(int port, ReadOnlySpan<byte> datagram);

    /// <summary>The answer to a request of HTTP; null if none was made.</summary>
    public virtual MappingStep? Read(int status, string body) => null;
}
