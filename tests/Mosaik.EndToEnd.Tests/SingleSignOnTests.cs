using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Mosaik.EndToEnd.Tests;

/// <summary>The CLI reads a backup in S3 with the credentials of an AWS SSO profile. One server on loopback stands in for all AWS services.</summary>
[Slow]
public sealed class SingleSignOnTests : IDisposable
{
    // The AWS CLI names a cached token after the SHA-1 hash of its session's name, which is "company" here.
    private const string TokenFile = "71b21161ffa1e6516bcc072aaf5ef38cbe85b511.json";

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory();
    private readonly TcpListener _server = new(IPAddress.Loopback, 0);
    private readonly ConcurrentQueue<string> _requests = new();

    public void Dispose()
    {
        _server.Dispose();
        _home.Delete(recursive: true);
    }

    [Theory, InlineData("2999", "cached"), InlineData("2020", "refreshed")]
    public async Task The_token_of_a_login_is_exchanged_for_the_keys_of_the_role(string expiryYear, string token)
    {
        var errors = await ListBackupAsync($$"""
            { "startUrl": "https://company.invalid/start", "region": "eu-west-1", "accessToken": "cached", "expiresAt": "{{expiryYear}}-01-01T00:00:00Z",
              "clientId": "id", "clientSecret": "secret", "refreshToken": "refresh", "registrationExpiresAt": "2999-01-01T00:00:00Z" }
            """);

        Assert.Contains("the URL holds no backup", errors, StringComparison.Ordinal);
        Assert.Contains(_requests, request => request.Contains($"x-amz-sso_bearer_token: {token}", StringComparison.OrdinalIgnoreCase));
        Assert.Contains(_requests, static request => request.Contains("Credential=KEYOFTHEROLE/", StringComparison.Ordinal));
    }

    [Theory, InlineData(null), InlineData("""{ "startUrl": "https://company.invalid/start", "region": "eu-west-1", "accessToken": "old", "expiresAt": "2020-01-01T00:00:00Z" }""")]
    public async Task A_missing_or_expired_login_names_its_remedy(string? cachedToken)
    {
        Assert.Contains("run 'aws sso login'", await ListBackupAsync(cachedToken), StringComparison.Ordinal);
        Assert.Empty(_requests);
    }

    [Theory]
    [InlineData("operator", "2020", "expired"), InlineData("assumed", "2020", "expired")]
    [InlineData("forbidden", "2999", "No access"), InlineData("developer", "2999", "403")]
    public async Task A_profile_without_access_fails_with_its_reason_although_the_container_has_a_role(string profile, string expiryYear, string reason)
    {
        var token = $$"""{ "startUrl": "https://company.invalid/start", "region": "eu-west-1", "accessToken": "cached", "expiresAt": "{{expiryYear}}-01-01T00:00:00Z" }""";
        var errors = await ListBackupAsync(token, (variables, url) => (variables["AWS_CONTAINER_CREDENTIALS_FULL_URI"], variables["AWS_PROFILE"]) = (url + "/container", profile));

        Assert.StartsWith("mosaik: the backup store fails", errors, StringComparison.Ordinal);
        Assert.Contains(reason, errors, StringComparison.Ordinal);
        Assert.DoesNotContain(_requests, static request => request.Contains("GET /container ", StringComparison.Ordinal));
    }

    [Fact]
    public async Task The_role_of_the_container_applies_without_a_profile()
    {
        var errors = await ListBackupAsync(cachedToken: null, static (variables, url) => (variables["AWS_CONTAINER_CREDENTIALS_FULL_URI"], variables["AWS_PROFILE"]) = (url + "/container", ""));

        Assert.Contains("the URL holds no backup", errors, StringComparison.Ordinal);
        Assert.Contains(_requests, static request => request.Contains("Credential=KEYOFTHEMACHINE/", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_profile_of_the_console_login_gets_the_reason_and_the_remedy()
    {
        var errors = await ListBackupAsync(cachedToken: null, static (variables, _) => variables["AWS_PROFILE"] = "console");

        Assert.Contains("AWSSDK.Signin", errors, StringComparison.Ordinal);
        Assert.Contains("aws configure export-credentials", errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_corrupted_configuration_file_is_an_error_of_the_store()
    {
        var errors = await ListBackupAsync(cachedToken: null, static (variables, _) => File.AppendAllText(variables["AWS_CONFIG_FILE"], "\nthis line is no setting"));

        Assert.StartsWith("mosaik: the backup store fails", errors, StringComparison.Ordinal);
    }

    // The SDK throws when it creates the credentials of the last two profiles.
    [Theory, InlineData("operator"), InlineData("console"), InlineData("relative")]
    public async Task Keys_in_the_environment_precede_the_profile(string profile)
    {
        var errors = await ListBackupAsync(cachedToken: null, (variables, _) =>
        {
            variables["AWS_PROFILE"] = profile;
            variables["AWS_ACCESS_KEY_ID"] = "KEYOFTHEVARIABLE";
            variables["AWS_SECRET_ACCESS_KEY"] = "secret";
        });

        Assert.DoesNotContain("SSO", errors, StringComparison.Ordinal);
        Assert.Contains(_requests, static request => request.Contains("Credential=KEYOFTHEVARIABLE/", StringComparison.Ordinal));
    }

    private static (string Status, string Body) Answer(string request) => request.Split(' ')[1].Split('?') switch
    {
        _ when request.Contains("Credential=KEYWITHOUTACCESS/", StringComparison.Ordinal) => ("403 Forbidden", "<Error><Code>AccessDenied</Code></Error>"),
        ["/token"] => ("200 OK", """{ "accessToken": "refreshed", "expiresIn": 3600 }"""),
        ["/federation/credentials", var query] when query.Contains("Forbidden", StringComparison.Ordinal) =>
            ("403 Forbidden", """{ "__type": "ForbiddenException", "message": "No access" }"""),
        ["/federation/credentials", var query] when query.Contains("Developer", StringComparison.Ordinal) =>
            ("200 OK", """{ "roleCredentials": { "accessKeyId": "KEYWITHOUTACCESS", "secretAccessKey": "secret", "sessionToken": "session", "expiration": 32000000000000 } }"""),
        ["/federation/credentials", _] =>
            ("200 OK", """{ "roleCredentials": { "accessKeyId": "KEYOFTHEROLE", "secretAccessKey": "secret", "sessionToken": "session", "expiration": 32000000000000 } }"""),
        ["/container"] =>
            ("200 OK", """{ "Code": "Success", "AccessKeyId": "KEYOFTHEMACHINE", "SecretAccessKey": "secret", "Token": "session", "Expiration": "2999-01-01T00:00:00Z" }"""),
        ["/bucket" or "/bucket/"] => ("200 OK", ""),
        ["/bucket" or "/bucket/", _] => ("200 OK", "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>"),
        _ => ("404 Not Found", "<Error><Code>NoSuchKey</Code></Error>"),
    };

    private async Task<string> ListBackupAsync(string? cachedToken, Action<Dictionary<string, string>, string>? configure = null)
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "On Windows, no variable moves the token cache out of the user's profile.");
        var cache = _home.CreateSubdirectory(".aws/sso/cache");
        if (cachedToken is not null)
            await File.WriteAllTextAsync(Path.Combine(cache.FullName, TokenFile), cachedToken, TestContext.Current.CancellationToken);
        var config = Path.Combine(_home.FullName, ".aws", "config");
        await File.WriteAllTextAsync(config, """
            [profile operator]
            sso_session = company
            sso_account_id = 123456789012
            sso_role_name = BackupReader
            [profile assumed]
            role_arn = arn:aws:iam::123456789012:role/Backup
            source_profile = operator
            [profile forbidden]
            sso_session = company
            sso_account_id = 123456789012
            sso_role_name = Forbidden
            [profile developer]
            sso_session = company
            sso_account_id = 123456789012
            sso_role_name = Developer
            [profile console]
            login_session = arn:aws:iam::123456789012:user/operator
            [profile relative]
            role_arn = arn:aws:iam::123456789012:role/Backup
            web_identity_token_file = token
            [sso-session company]
            sso_region = eu-west-1
            sso_start_url = https://company.invalid/start
            """, TestContext.Current.CancellationToken);
        _server.Start();
        var url = $"http://{_server.LocalEndpoint}";

        // The server is also the proxy, so that no request can leave this machine.
        var variables = Environment.GetEnvironmentVariables().Keys.Cast<string>().Where(static name => name.StartsWith("AWS_", StringComparison.Ordinal))
            .ToDictionary(static name => name, static _ => "", StringComparer.Ordinal);
        foreach (var name in new[] { "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_SSO", "AWS_ENDPOINT_URL_SSO_OIDC", "AWS_EC2_METADATA_SERVICE_ENDPOINT", "http_proxy", "https_proxy" })
            variables[name] = url;
        variables["no_proxy"] = "127.0.0.1";
        variables["AWS_EC2_METADATA_DISABLED"] = "true";
        variables["HOME"] = _home.FullName;
        variables["AWS_CONFIG_FILE"] = config;
        variables["AWS_PROFILE"] = "operator";
        configure?.Invoke(variables, url);

        await using var tool = ToolProcess.Mosaik(variables, "backup", "list", $"s3://bucket/shop?region=eu-west-1&endpoint={url}");
        var exit = tool.ExitAsync();
        while (_server.AcceptTcpClientAsync() is var connection && await Task.WhenAny(connection, exit) == connection)
            await ServeAsync(await connection);
        Assert.Equal(1, await exit);
        return tool.Errors;
    }

    private async Task ServeAsync(TcpClient connection)
    {
        using var client = connection;
        using var reader = new StreamReader(client.GetStream(), Encoding.ASCII);
        List<string> lines = [];
        while (await reader.ReadLineAsync(TestContext.Current.CancellationToken) is { Length: > 0 } line)
            lines.Add(line);
        var request = string.Join('\n', lines);
        _requests.Enqueue(request);
        var (status, body) = Answer(request);
        await client.GetStream().WriteAsync(
            Encoding.ASCII.GetBytes($"HTTP/1.1 {status}\r\nContent-Length: {body.Length}\r\nConnection: close\r\n\r\n{body}"), TestContext.Current.CancellationToken);

        // Closing a socket with an unread request body would reset the connection before the CLI has read the response.
        await reader.ReadToEndAsync(TestContext.Current.CancellationToken);
    }
}
