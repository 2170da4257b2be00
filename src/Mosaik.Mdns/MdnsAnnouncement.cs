using System.Collections.Immutable;
using System.Net;

namespace Mosaik.Mdns;

/// <summary>The data that a node announces over mDNS.</summary>
/// <param name="Instance">The instance name, as normalized by <see cref="MdnsOptions.NormalizeInstance"/>.</param>
/// <param name="EndPoints">The endpoints on which the node listens.</param>
/// <param name="TxtStrings">The strings of the TXT record, as <c>key=value</c>.</param>
internal sealed record MdnsAnnouncement(string Instance, ImmutableArray<IPEndPoint> EndPoints, ImmutableArray<string> TxtStrings);
