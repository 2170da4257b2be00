namespace Mosaik.Networking.Protocol.Routers;

/// <summary>Whether a router shows a socket at the same port to everybody. The numbers are on the wire.</summary>
internal enum Steadiness : byte
{
    /// <summary>It does: it has kept the socket's port, or several have seen the same one.</summary>
    Steady = 1,

    /// <summary>It has changed the port, and only one has told.</summary>
    Unknown = 2,

    /// <summary>It gives each destination another port: a symmetric router.</summary>
    Varying = 3,
}
