"""The S3 settings in the environment and the AWS profile. boto3 is large, and imported only if needed."""
import os

from .errors import UsageError


def with_scheme(endpoint: str) -> str:
    return endpoint if "://" in endpoint else f"http://{endpoint}"


def _endpoint_from_profile() -> str | None:
    from botocore.configprovider import ConfiguredEndpointProvider
    from botocore.exceptions import BotoCoreError
    from botocore.session import Session

    try:
        session = Session()
        endpoint: str | None = ConfiguredEndpointProvider(session.full_config, session.get_scoped_config(), "s3",
                                                          environ={}).provide()
    except BotoCoreError as error:
        raise UsageError(f"cannot read the AWS profile: {error}") from None
    return endpoint


def configured_endpoint() -> str:
    """There is no default, so that a forgotten setting cannot send keys and data to AWS."""
    for name in ("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "MINIO_ENDPOINT"):
        if endpoint := os.environ.get(name, "").strip():
            return with_scheme(endpoint)
    if from_profile := _endpoint_from_profile():
        return with_scheme(from_profile)
    raise UsageError("neither AWS_ENDPOINT_URL nor MINIO_ENDPOINT is set, and the AWS profile has no endpoint_url. Set "
                     "one to the S3 endpoint, or load the file from `sandstore demo --env-file FILE`.")


def check_settings() -> None:
    """Raises UsageError if the endpoint or the keys are missing. It sends no request to S3."""
    configured_endpoint()
    if os.environ.get("AWS_ACCESS_KEY_ID") and os.environ.get("AWS_SECRET_ACCESS_KEY"):
        return
    import boto3
    from botocore.exceptions import BotoCoreError

    os.environ.setdefault("AWS_EC2_METADATA_DISABLED", "true")
    try:
        if boto3.session.Session().get_credentials() is None:
            raise UsageError("there are no S3 keys; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
    except BotoCoreError as error:
        raise UsageError(f"cannot load the S3 keys: {error}") from None
