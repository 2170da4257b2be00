using System.Globalization;
using System.Net;
using System.Text;
using Mosaik.Quic;
using static Mosaik.Networking.Protocol.Routers.UpnpResponseParser;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>
/// Port mapping through a UPnP Internet Gateway Device: an SSDP search, a request for the device description, and SOAP calls to the service
/// that has the public address.
/// </summary>
/// <remarks>
/// HTTP requests go only to the router, whatever URLs a response contains. A router that supports only permanent mappings is not used,
/// because the mapping of a killed process would stay open indefinitely.
/// </remarks>
internal sealed class Upnp(RandomSource random) : MappingProtocol
{
    /// <summary>The maximum length of a response in bytes.</summary>
    public const int MaxResponseLength = 64 * 1024;

    private const int SsdpPort = 1900, HttpOk = 200, MappingConflictError = 718;
    private const int MaxServices = 4, MaxPortAttempts = 4, FirstUnprivilegedPort = 1024;
    private const string GatewayDeviceTypePrefix = "urn:schemas-upnp-org:device:InternetGatewayDevice:";

    private static readonly IPEndPoint SsdpMulticast = new(new IPAddress([239, 255, 255, 250]), SsdpPort);

    private static readonly string[] ServiceTypes =
    [
        "urn:schemas-upnp-org:service:WANIPConnection:2", "urn:schemas-upnp-org:service:WANIPConnection:1",
        "urn:schemas-upnp-org:service:WANPPPConnection:1",
    ];

    private MappingTarget _target = null!;    // set by BeginMapping
    private Uri _descriptionUrl = null!;       // set before Stage.FetchingDescription
    private Queue<Service> _services = [];  // the head is the service being tried
    private (Service Service, int Port)? _grantedMapping;
    private Stage _stage;
    private uint _lifetimeSeconds;
    private int _externalPort;
    private int _portAttemptCount;

    private enum Stage
    {
        Searching,
        FetchingDescription,
        QueryingAddress,
        AddingMapping,
        DeletingMapping,
    }

    public override string Name => "UPnP";

    public override RouterRequest CurrentRequest => _stage switch
    {
        // Some routers respond only to unicast, others only to multicast.
        Stage.Searching => new RouterRequest.Datagram(
            Encoding.ASCII.GetBytes(
                $"M-SEARCH * HTTP/1.1\r\nHOST: {SsdpMulticast}\r\nMAN: \"ssdp:discover\"\r\nMX: 1\r\nST: {GatewayDeviceTypePrefix}1\r\n\r\n"),
            new IPEndPoint(_target.Router, SsdpPort),
            SsdpMulticast),
        Stage.FetchingDescription => new RouterRequest.Http(_descriptionUrl),
        Stage.QueryingAddress => CreateSoapRequest(_services.Peek(), "GetExternalIPAddress", ""),
        Stage.AddingMapping => CreateSoapRequest(
            _services.Peek(),
            "AddPortMapping",
            $"{FormatMappingKeyXml(_externalPort)}<NewInternalPort>{_target.InternalEndPoint.Port}</NewInternalPort>"
            + $"<NewInternalClient>{_target.InternalEndPoint.Address}</NewInternalClient><NewEnabled>1</NewEnabled>"
            + $"<NewPortMappingDescription>Mosaik</NewPortMappingDescription><NewLeaseDuration>{_lifetimeSeconds}</NewLeaseDuration>"),
        _ => CreateSoapRequest(
            _grantedMapping!.Value.Service, "DeletePortMapping", FormatMappingKeyXml(_grantedMapping.Value.Port)), // set before any release
    };

    /// <summary>Starts the SSDP search. A renewal also searches again, because a restarted router may listen on another port.</summary>
    public override void BeginMapping(MappingTarget target, uint lifetimeSeconds)
    {
        _target = target;
        _lifetimeSeconds = lifetimeSeconds;
        _stage = Stage.Searching;
        _externalPort = _grantedMapping?.Port ?? target.InternalEndPoint.Port;
        _portAttemptCount = 0;
    }

    public override void BeginRelease() => _stage = Stage.DeletingMapping;

    /// <summary>Handles the response to the SSDP search. Returns null for any other datagram.</summary>
    public override MappingStep? HandleResponse(int port, ReadOnlySpan<byte> datagram)
    {
        if (_stage != Stage.Searching || !datagram.StartsWith("HTTP/1.1 200"u8))
            return null;
        var headers = Encoding.Latin1.GetString(datagram);
        var isGateway = FindHeader(headers, "ST") is { } deviceType && deviceType.StartsWith(GatewayDeviceTypePrefix, StringComparison.Ordinal);
        if (!isGateway || ParseRouterUrl(baseUrl: null, FindHeader(headers, "LOCATION")) is not { } url)
            return null;
        _descriptionUrl = url;
        return AdvanceTo(Stage.FetchingDescription);
    }

    public override MappingStep? HandleResponse(int status, string body) => _stage switch
    {
        Stage.Searching => null,
        Stage.FetchingDescription => OnDescription(status == HttpOk ? body : ""),
        Stage.QueryingAddress => OnAddress(status == HttpOk ? body : ""),
        Stage.AddingMapping when status == HttpOk => OnAdded(),
        Stage.AddingMapping => OnAddFailed(status, body),
        _ => new MappingStep.Refused("the mapping was released"), // not an error: any response completes a release
    };

    private static string FormatMappingKeyXml(int port) =>
        $"<NewRemoteHost></NewRemoteHost><NewExternalPort>{port}</NewExternalPort><NewProtocol>UDP</NewProtocol>";

    private static RouterRequest.Http CreateSoapRequest(Service service, string action, string arguments) => new(
        service.ControlUrl,
        $"\"{service.Type}#{action}\"",
        "<?xml version=\"1.0\"?>"
        + "<s:Envelope xmlns:s=\"http://schemas.xmlsoap.org/soap/envelope/\" s:encodingStyle=\"http://schemas.xmlsoap.org/soap/encoding/\">"
        + $"<s:Body><u:{action} xmlns:u=\"{service.Type}\">{arguments}</u:{action}></s:Body></s:Envelope>");

    private MappingStep OnDescription(string xml)
    {
        var baseUrl = ParseRouterUrl(baseUrl: null, FindElementText(xml, "URLBase")) ?? _descriptionUrl;
        _services = [];
        foreach (var service in EnumerateElements(xml, "service"))
        {
            if (_services.Count >= MaxServices || FindElementText(service, "serviceType") is not { } type)
                continue;
            if (ServiceTypes.Contains(type) && ParseRouterUrl(baseUrl, FindElementText(service, "controlURL")) is { } controlUrl)
                _services.Enqueue(new Service(type, controlUrl));
        }

        return _services.Count > 0 ? AdvanceTo(Stage.QueryingAddress) : new MappingStep.Refused("the router offers no port mapping service");
    }

    /// <summary>
    /// Handles a service's external address. A router lists one service for each uplink type that it supports, so a service is skipped
    /// unless it reports this node's public address.
    /// </summary>
    private MappingStep OnAddress(string xml)
    {
        if (IPAddress.TryParse(FindElementText(xml, "NewExternalIPAddress"), out var address) && address.Equals(_target.ObservedAddress))
            return AdvanceTo(Stage.AddingMapping);
        _services.Dequeue();
        return _services.Count > 0 ? new MappingStep.SendNextRequest() : new MappingStep.Refused(
            $"the router's external address is not {_target.ObservedAddress}, where peers see this node");
    }

    private MappingStep.Granted OnAdded()
    {
        _grantedMapping = (_services.Peek(), _externalPort);
        return new MappingStep.Granted(new IPEndPoint(_target.ObservedAddress, _externalPort), TimeSpan.FromSeconds(_lifetimeSeconds));
    }

    private MappingStep OnAddFailed(int status, string xml)
    {
        if (!int.TryParse(FindElementText(xml, "errorCode"), NumberStyles.None, CultureInfo.InvariantCulture, out var error))
            return new MappingStep.Refused($"status {status}");
        if (error != MappingConflictError || ++_portAttemptCount == MaxPortAttempts)
            return new MappingStep.Refused($"error {error}");
        _externalPort = FirstUnprivilegedPort + random.NextBelow(IPEndPoint.MaxPort + 1 - FirstUnprivilegedPort);
        return new MappingStep.SendNextRequest();
    }

    private MappingStep.SendNextRequest AdvanceTo(Stage stage)
    {
        _stage = stage;
        return new MappingStep.SendNextRequest();
    }

    /// <summary>Parses a URL. Returns null unless it is a plain HTTP URL on the router.</summary>
    private Uri? ParseRouterUrl(Uri? baseUrl, string? text)
    {
        if (string.IsNullOrEmpty(text))
            return null;
        var isParsed = baseUrl is null ? Uri.TryCreate(text, UriKind.Absolute, out var url) : Uri.TryCreate(baseUrl, text, out url);
        if (!isParsed || url?.Scheme is not "http")
            return null;
        return url.Host == _target.Router.ToString() && url is { UserInfo: "", Port: > 0 } ? url : null;
    }

    private sealed record Service(string Type, Uri ControlUrl);
}
